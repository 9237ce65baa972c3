import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { emitter } from '../../../../../lib/output/events.ts'
import { launcher, locatePages } from '../../../../../runbooks/etcd/launcher/command-name.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const root = fileURLToPath(new URL('../../../../../', import.meta.url))
const outside = temporaryFolder()
const linked = (folder: string, program: string) => {
  mkdirSync(join(outside, folder), { recursive: true })
  symlinkSync(join(root, program), join(outside, folder, 'zx'))
  return join(outside, folder)
}
const own = `${root}bin`
const stock = linked('global', 'node_modules/zx/build/cli.js')
const cache = linked('cache/node_modules/.bin', 'bin/zx')
const npx = { npm_command: 'exec', npm_lifecycle_script: "'zx'", npm_config_local_prefix: root.slice(0, -1) }
const STATUS = 'runbooks/status.ts'

const cases: [how: string, cwd: string, started: string, env: NodeJS.ProcessEnv, expected: string][] = [
  ['bin on PATH', outside, own, { PATH: own }, `zx ${STATUS}`],
  ['bin/zx in the clone', root, own, { PATH: '/none' }, `bin/zx ${STATUS}`],
  ['bin/zx elsewhere', outside, own, { PATH: '/none' }, `${own}/zx ${STATUS}`],
  ['bin/zx behind a stock zx', outside, own, { PATH: `${stock}:${own}` }, `${own}/zx ${STATUS}`],
  ['a stock zx in the clone', root, stock, { PATH: stock }, `zx ${STATUS}`],
  ['a stock zx elsewhere', outside, stock, { PATH: stock }, `zx ${root}${STATUS}`],
  ['npx', root, cache, { PATH: cache, ...npx }, `npx zx ${STATUS}`],
  ['npx --prefix', outside, cache, { PATH: cache, ...npx }, `${own}/zx ${STATUS}`],
  ['a script of a stock npx zx', root, own, { PATH: stock, ...npx }, `bin/zx ${STATUS}`],
  ['npm run', root, cache, { PATH: cache, npm_command: 'run-script' }, `bin/zx ${STATUS}`],
]
for (const [how, cwd, started, env, expected] of cases)
  test(`a printed command starts like the run: ${how}`, () => {
    const before = process.cwd()
    process.chdir(cwd)
    const words = launcher('status', { env, argv: ['node', `${started}/zx`] })
    process.chdir(before)
    assert.equal(words.join(' '), expected)
  })

const zx = (...words: string[]) => spawnSync(`${own}/zx`, words, { cwd: outside, encoding: 'utf8' })

test('bin/zx finds its runbooks from any directory', slowTest(), () => {
  const { stdout } = zx(STATUS, '--help')
  assert.ok(stdout.startsWith(`Usage: ${own}/zx ${STATUS} `), stdout)
  assert.ok(stdout.endsWith(` ${root}docs/runbooks/status.md\n`), stdout)
})

test('a page gets its path from the directory of the run, and other files keep their names', t => {
  const before = process.cwd()
  t.after(() => process.chdir(before))
  const pages = (at: string) =>
    `See ${at}hosts.example.yaml, ${at}SECURITY.md (${at}docs/restore.md), or ${at}runbooks/README.md.`
  const others = 'hosts.example.yaml:3: docs/missing.md, /srv/docs/restore.md, the README.md in that folder'
  for (const [cwd, at] of [
    [root, ''],
    [dirname(root), `${basename(root)}/`],
    [outside, root],
  ] as const) {
    process.chdir(cwd)
    assert.equal(locatePages(pages('')), pages(at))
    assert.equal(locatePages(others), others)
  }
})

test('an event gets the path of a page in its sentences, but not in commands and files', () => {
  const page = 'docs/restore.md'
  const events: string[] = []
  const emit = emitter([event => events.push(JSON.stringify(event))], { locatePages: () => 'located' })
  emit({ event: 'error', exit: 1, message: page, details: { because: page, output: page, next: page } })
  emit({ event: 'note', message: '', next: [{ command: page }, { paste: page }] })
  emit({ event: 'plan', changes: [{ host: 'etcd1', what: page, how: 'create', content: page }] })
  assert.deepEqual(
    events.map(text => text.split(page).length - 1),
    [0, 2, 2],
  )
})

test('a wrong call of table names its line in the runbook', slowTest(), () => {
  writeFileSync(
    join(outside, 'hosts.yaml'),
    'clusters: { demo: { members: { etcd1: 192.0.2.1 }, ssh: { proxyJump: "127.0.0.1:1" } } }',
  )
  writeFileSync(
    join(outside, 'mine.ts'),
    `import { runbook } from '${root}runbooks/etcd/index.ts'
const definition = { title: 'Mine', summary: '', examples: [], readOnly: true }
runbook(import.meta, definition, async ({ table }) => table(['a'], [['b']]))`,
  )
  const { stdout, stderr } = zx('mine.ts')
  assert.equal(stderr, '')
  assert.match(stdout, /table takes one object: \{ columns, rows \}/)
  assert.ok(stdout.includes('at mine.ts:3:'), stdout)
})
