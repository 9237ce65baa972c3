import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { launcher } from '../../../../runbooks/etcd/launcher/command-name.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

const root = fileURLToPath(new URL('../../../../', import.meta.url))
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

test('bin/zx finds its runbooks from any directory', () => {
  assert.match(zx(STATUS, '--help').stdout, /^Usage: zx runbooks\/status\.ts/)
})

test('a wrong call of table names its line in the runbook', () => {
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
