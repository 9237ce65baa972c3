import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { needs } from '../../../../simulation/needs.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const folder = temporaryFolder()
mkdirSync(join(folder, 'tmp'))
const place = (name: string, text: string) => {
  mkdirSync(dirname(join(folder, name)), { recursive: true })
  writeFileSync(join(folder, name), text)
}
const zx = fileURLToPath(new URL('../../../../../bin/zx', import.meta.url))
const run = (...words: string[]) =>
  spawnSync(process.execPath, [zx, ...words], {
    cwd: folder,
    encoding: 'utf8',
    env: { ...process.env, TMPDIR: join(folder, 'tmp') },
  })

test('an imported file has its own location, and dynamic imports stay lazy', slowTest(), () => {
  place('lib/where.ts', 'console.log("late")\nexport const where: string = import.meta.url\n')
  place(
    'c.ts',
    "console.log('first')\nconst { where } = await import('./lib/where.ts')\nconsole.log(where)\n",
  )
  const { stdout } = run('c.ts')
  assert.equal(stdout, `first\nlate\n${pathToFileURL(join(folder, 'lib/where.ts'))}\n`)
})

test('runtime errors and syntax errors name the source line', slowTest(), () => {
  place(
    'lib/fails.ts',
    'type None = undefined\n\nexport const fail = (): None => {\n  throw new Error("here")\n}\n',
  )
  place('d.ts', "import { fail } from './lib/fails.ts'\n\nfail()\n")
  assert.match(run('d.ts').stderr, /lib\/fails\.ts:4:9/)
  place('e.ts', 'export const x: = 1\n')
  const { status, stderr } = run('e.ts')
  assert.equal(status, 1)
  assert.match(stderr, /^e\.ts:1:16: .*\n$/)
})

test('a script gets its name and arguments, and zx handles other file types', slowTest(), () => {
  place('f.ts', 'const words: string[] = process.argv.slice(2)\nconsole.log(words.join(" "))\n')
  assert.equal(run('f.ts', '--yes', 'x.ts').stdout, 'f.ts --yes x.ts\n')
  place('g.mjs', 'console.log("g")\n')
  assert.equal(run('g.mjs').stdout, 'g\n')
})

/** The loader with its own node_modules, which has no cache yet. */
const newClone = (name: string) => {
  const root = fileURLToPath(new URL('../../../../../', import.meta.url))
  const clone = join(folder, name)
  for (const path of ['bin', 'package.json'])
    cpSync(root + path, join(clone, path), { recursive: true, verbatimSymlinks: true })
  mkdirSync(join(clone, 'node_modules'))
  for (const name of readdirSync(`${root}node_modules`).filter(name => !name.startsWith('.')))
    symlinkSync(`${root}node_modules/${name}`, join(clone, 'node_modules', name))
  return clone
}
const printed = (cwd: string) =>
  spawnSync(process.execPath, ['bin/zx', 'a.ts'], { cwd, encoding: 'utf8' }).stdout.trim()

test(
  'a bundle is used again only while all of its files are unchanged, and only in its own clone',
  slowTest(),
  () => {
    const [clone, copy] = [newClone('clone'), join(folder, 'copy')]
    const setWord = (directory: string, word: string) => {
      writeFileSync(join(directory, 'word.ts'), `export const word: string = '${word}'`)
      utimesSync(join(directory, 'word.ts'), 0, 0)
    }
    const cached = () => statSync(join(clone, 'node_modules/.cache/etcd-runbooks/a.ts.json'))

    writeFileSync(join(clone, 'a.ts'), "import { word } from './word.ts'\nconsole.log(word)")
    setWord(clone, 'one')
    assert.equal(printed(clone), 'one')
    const { ino, mode } = cached()
    assert.equal(mode & 0o077, 0, 'other users cannot read a private script in the cache')
    assert.deepEqual([printed(clone), cached().ino], ['one', ino])
    setWord(clone, 'two')
    assert.equal(printed(clone), 'two')
    cpSync(clone, copy, { recursive: true, verbatimSymlinks: true })
    setWord(copy, 'six')
    assert.equal(printed(copy), 'six')
  },
)

test('a run as root leaves nothing in the node_modules of another user', needs('root'), () => {
  const clone = newClone('shared')
  const modules = join(clone, 'node_modules')
  chownSync(modules, 65534, 65534)
  const before = readdirSync(modules)
  writeFileSync(join(clone, 'a.ts'), "console.log('one' as string)")
  assert.equal(printed(clone), 'one')
  assert.deepEqual(readdirSync(modules), before)
})

test('an external script finds this repository’s packages, and leaves no compiled file', slowTest(), () => {
  place('h.ts', "import chalk from 'chalk'\nconst known: string = typeof chalk.red\nconsole.log(known)\n")
  assert.equal(run('h.ts').stdout, 'function\n')
  assert.deepEqual(readdirSync(join(folder, 'tmp')), [])
})

test('no file that another user has put into the temporary directory runs', slowTest(), () => {
  const planted = 'console.log("planted")'
  place('tmp/package.json', '{ "name": "minimist", "exports": "./planted.cjs" }')
  place('tmp/planted.cjs', planted)
  place('tmp/node_modules/missing/index.js', planted)
  for (const code of [
    "import 'minimist'",
    "await import('missing').catch(() => {})",
    "await import(['..', 'planted.cjs'].join('/')).catch(() => {})",
    "try { globalThis.require('missing') } catch {}",
  ]) {
    place('i.ts', `${code}\nconsole.log(__dirname)`)
    assert.equal(run('i.ts').stdout, `${folder}\n`, code)
  }
})

test('a tsconfig.json in a parent directory does not choose the code that runs', slowTest(), () => {
  place('shared/tsconfig.json', '{ "compilerOptions": { "paths": { "yaml": ["./planted.js"] } } }')
  place('shared/planted.js', 'console.log("planted")')
  place('shared/private/k.ts', "import 'yaml'\nconsole.log('own')")
  assert.equal(run('shared/private/k.ts').stdout, 'own\n')
})

test('a failed import is reported as a missing package only if the package is missing', slowTest(), () => {
  place(
    'j.ts',
    "for (const name of ['absent', 'zx/absent', 'minimist/absent.js']) await import(name).catch(error => console.log(String(error).split('\\n')[0]))",
  )
  const [noPackage, noExport, noFile] = run('j.ts').stdout.split('\n')
  assert.match(noPackage!, /Cannot find package 'absent'/)
  assert.match(noExport!, /'\.\/absent' is not defined by "exports"/)
  assert.match(noFile!, /Cannot find module .*minimist\/absent\.js/)
})

for (const [manifest, script] of [
  ['{ "type": "commonjs" }', 'own.ts'],
  ['{ "sideEffects": false }', 'own.ts'],
  ['{ "type": "module" }', 'own.mts'],
] as const)
  test(`${script} next to ${manifest} gets zx and its team’s packages, without a warning`, () => {
    place('team/package.json', manifest)
    // This repository has the first name and the second scope among its development packages.
    place('team/node_modules/fast-check/index.js', 'module.exports = typeof require.cache')
    place('team/node_modules/@grpc/team/index.js', 'module.exports = "scoped"')
    place('team/node_modules/zx/index.js', 'console.log("another zx")')
    place('team/runbooks/effect.ts', 'console.log("effect")')
    place(
      `team/runbooks/${script}`,
      `import { echo } from 'zx'
      import cache from 'fast-check'
      import scoped from '@grpc/team'
      import './effect.ts'
      enum Level { Low }
      echo(cache, scoped, await Level[0])`,
    )
    const { stdout, stderr } = run(`team/runbooks/${script}`)
    assert.deepEqual([stdout, stderr], ['effect\nobject scoped Low\n', ''])
  })

test('import.meta belongs to its own file, also in JavaScript, and can resolve', slowTest(), () => {
  place('lib/meta.mjs', "console.log(import.meta.dirname, import.meta.resolve('./meta.mjs'))")
  place('l.ts', "import './lib/meta.mjs'\nconsole.log(import.meta.resolve('minimist'))\nimport.meta.url")
  const { stdout, stderr } = run('l.ts')
  assert.equal(stderr, '')
  assert.deepEqual(stdout.trim().split(/\s/), [
    `${folder}/lib`,
    `file://${folder}/lib/meta.mjs`,
    import.meta.resolve('minimist'),
  ])
})

test('a script can import a JSON file of a package', slowTest(), () => {
  place('node_modules/settings/port.json', '2379')
  place('n.ts', "import port from 'settings/port.json' with { type: 'json' }\nconsole.log(String(port))")
  assert.equal(run('n.ts').stdout, '2379\n')
})

test('a missing package gets one line', slowTest(), () => {
  place('m.ts', "import 'absent'")
  const { status, stderr } = run('m.ts')
  assert.deepEqual([status, stderr], [1, `Cannot find package 'absent' imported from ${folder}/m.ts\n`])
})

test('the file behind bin/zx has the extension that an old Node needs to print the refusal', () => {
  assert.match(realpathSync(zx), /\.js$/)
})
