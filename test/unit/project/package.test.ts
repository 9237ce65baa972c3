import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { test } from 'node:test'
import { ROOT } from '../../lab/paths.ts'
import { needs } from '../../simulation/needs.ts'
import { slowTest } from '../../simulation/slow.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { brokenLinks } from './docs/links.ts'

const PACKAGE = 'node_modules/etcd-runbooks'
const CACHE = 'node_modules/.cache/etcd-runbooks'

/** A team's repository with npm's tarball. Its ssh reaches no host. */
const infra = temporaryFolder()
execFileSync(`${ROOT}test/lab/install-package.sh`, ['tarball', infra])
const write = (path: string, text: string) => {
  mkdirSync(dirname(join(infra, path)), { recursive: true })
  writeFileSync(join(infra, path), text, { mode: 0o700 })
}
write('stubs/ssh', '#!/bin/sh\nexit 255\n')
write('hosts.yaml', 'clusters: { demo: { members: { etcd1: 10.0.0.11 } } }')

const shell = (line: string, cwd = infra) => {
  const env = { ...process.env, PATH: `${infra}/stubs:${process.env.PATH}` }
  const { status, stdout, stderr } = spawnSync('sh', ['-c', line], { cwd, env, encoding: 'utf8' })
  return { status, output: stdout + stderr }
}
const zx = (words: string) => shell(`${PACKAGE}/bin/zx.js ${words}`)
const filesBelow = (folder: string) => readdirSync(join(infra, folder), { recursive: true }).map(String)
const installed = new Set(filesBelow('node_modules'))

test('the package has no tests, and no script that makes npm build it', () => {
  assert.deepEqual(
    filesBelow(PACKAGE).filter(path =>
      /^test\/.*\.(?!md$|svg$)\w+$|^test\/lab|\.test\.ts$|\.bats$/.test(path),
    ),
    [],
  )
  const { scripts } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8'))
  for (const name of ['build', 'prepare', 'prepack', 'preinstall', 'install', 'postinstall'])
    assert.equal(scripts[name], undefined, name)
})

test('each link in the pages of the package leads to a file in the package', () => {
  const pages = filesBelow(PACKAGE).filter(path => path.endsWith('.md') && !path.startsWith('node_modules/'))
  assert.ok(pages.includes('README.md'))
  assert.deepEqual(
    pages.flatMap(page => brokenLinks(join(infra, PACKAGE, page))),
    [],
  )
})

test(
  'a printed command works as printed: after npx, without npm, and in another directory',
  slowTest(),
  () => {
    for (const [start, cwd, program] of [
      ['npx zx', infra, 'npx zx'],
      ['node_modules/.bin/zx', infra, `${PACKAGE}/bin/zx.js`],
      ['../node_modules/.bin/zx', `${infra}/stubs`, `${infra}/${PACKAGE}/bin/zx.js`],
    ]) {
      const [, meant] = shell(`${start} statsu`, cwd).output.split('\n')
      assert.equal(meant, `${program} runbooks/status.ts`)
      const { output } = shell(`${meant} --help`, cwd)
      assert.ok(output.startsWith(`Usage: ${meant} `), output)
      assert.ok(existsSync(resolve(cwd!, output.trim().split(' ').at(-1)!)), output)
    }
  },
)

test('an error names the page in the package, before and during a run', slowTest(), () => {
  write('wrong.yaml', 'clusters: { demo: { membres: {} } }')
  assert.match(
    zx('runbooks/status.ts --hosts wrong.yaml').output,
    /see node_modules\/etcd-runbooks\/hosts\.example/,
  )
  write(
    'runbooks/fails.ts',
    `import { runbook } from 'etcd-runbooks'
    runbook(import.meta, { title: 'Fails', readOnly: true }, async () => JSON.parse('') as unknown)`,
  )
  const { output } = zx('runbooks/fails.ts')
  assert.match(output, /failed at runbooks\/fails\.ts:2:/)
  assert.ok(output.includes(` ${PACKAGE}/docs/own-runbook.md`), output)
})

test(
  'the record of a run does not take the commit of the team for that of the runbooks',
  slowTest(needs('git')),
  () => {
    shell('git init && git add hosts.yaml && git -c user.name=a -c user.email=a@b commit -m first')
    const { status, output } = zx('runbooks/all.ts --json')
    assert.equal(status, 3, output)
    assert.deepEqual(Object.keys(JSON.parse(output.split('\n')[0]!).commits), ['inventory'])
  },
)

test('an own runbook can import a numbered runbook, in a package and next to a clone', slowTest(), () => {
  const script = `import backup from 'etcd-runbooks/runbooks/08-backup.ts'\nconsole.log(backup.name, backup.ownFile)`
  write('runbooks/includes.ts', script)
  for (const program of [`${PACKAGE}/bin/zx.js`, `${ROOT}bin/zx`])
    assert.equal(shell(`${program} runbooks/includes.ts`).output, '08-backup undefined\n')
})

test('the examples of the guide pass its type check, and a misspelt name does not', slowTest(), () => {
  const guide = readFileSync(join(infra, PACKAGE, 'docs/own-runbook.md'), 'utf8')
  for (const { 1: type, 2: text, index } of guide.matchAll(/^```(ts|json)\n(.*?)^```/gms))
    write(type === 'json' ? 'typed/tsconfig.json' : `typed/runbooks/${index}.ts`, text!)
  write(
    'typed/runbooks/globals.ts',
    'cd(argv.dir); echo(await retry(2, () => $`id`), await fs.readJson("a"))',
  )
  write('typed/runbooks/wrong.ts', "export { runbok } from 'etcd-runbooks'")
  const { output } = shell(`${ROOT}node_modules/.bin/tsc --singleThreaded -p typed`)
  assert.match(output, /^typed\/runbooks\/wrong\.ts.*runbok.*\n$/)
})

test('runs write only their compiled runbooks below node_modules, and use them again', slowTest(), () => {
  const compiled = () => {
    zx('runbooks/status.ts')
    return statSync(join(infra, CACHE, 'runbooks/status.ts.json')).ino
  }
  assert.equal(compiled(), compiled())
  const added = filesBelow('node_modules').filter(path => !installed.has(path) && path !== '.cache')
  assert.ok(added.some(path => /\/bytecode\/.+\/./.test(path)))
  for (const path of added.filter(path => !path.startsWith('.cache/etcd-runbooks/bytecode')))
    assert.ok(existsSync(join(infra, 'node_modules', path.replace(/^\.cache\/|\.json$/g, ''))), path)
  assert.deepEqual(
    added.filter(path => !path.startsWith('.cache/')),
    [],
  )
})

test('etcd-runbooks and its printed commands work after another zx has taken the link', slowTest(), () => {
  shell('ln -sf ../zx/build/cli.js node_modules/.bin/zx')
  const [, meant] = shell('npx --offline etcd-runbooks statsu').output.split('\n')
  assert.equal(meant, 'node_modules/.bin/etcd-runbooks status')
  assert.ok(shell(`${meant} --help`).output.startsWith(`Usage: ${meant} `))
})
