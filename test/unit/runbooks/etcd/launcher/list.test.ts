import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { version } from '../../../../../runbooks/etcd/launcher/help.ts'
import { runbooks } from '../../../../docs/runbook-pages.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const cwd = fileURLToPath(new URL('../../../../../', import.meta.url))
const zx = (words: string[], input = '', PATH = `${cwd}bin:${process.env.PATH}`) => {
  const env = { ...process.env, PATH }
  const { status, stdout, stderr } = spawnSync('bin/zx', words, { cwd, env, input, encoding: 'utf8' })
  return { status, stdout, stderr }
}
const names = readdirSync(`${cwd}/runbooks`).filter(name => name.endsWith('.ts'))

test(
  'zx and zx --help list every runbook with its summary in 80 columns, all and status first',
  slowTest(),
  async () => {
    const { status, stdout } = zx([])
    assert.equal(status, 0)
    assert.match(stdout, /^zx runbooks\/all\.ts .*\nzx runbooks\/status\.ts .*\nzx runbooks\/00-/)
    assert.doesNotMatch(stdout, /.{81}/)
    const lines = stdout.replace(/ +/g, ' ').split('\n')
    for (const { name, summary } of await runbooks())
      assert.ok(lines.includes(`zx runbooks/${name}.ts ${summary}`), name)
    assert.deepEqual(zx(['--help']), { status, stdout, stderr: '' })
  },
)

test('the list also fits 80 columns with a longer command than zx', () => {
  const { stdout } = zx([], '', dirname(process.execPath))
  assert.match(stdout, /^bin\/zx runbooks\/all\.ts /)
  assert.doesNotMatch(stdout, /.{81}/)
})

test('zx --version prints the version of the runbooks', slowTest(), () => {
  for (const word of ['--version', 'version']) assert.equal(zx([word]).stdout, `${version()}\n`)
})

test('a script that does not exist is exit 2 with the one that was meant, and the list', slowTest(), () => {
  for (const wrong of ['runbooks/04-clustr.ts', 'clustr']) {
    const { status, stderr } = zx([wrong, '--yes'])
    assert.equal(status, 2)
    const [first, meant, , ...rest] = stderr.split('\n')
    assert.equal(first, `There is no script ${wrong} (exit 2). Did you mean:`)
    assert.equal(meant, 'zx runbooks/04-cluster.ts')
    assert.equal(rest.filter(line => line.startsWith('zx ')).length, names.length)
  }
})

test('a part of a name finds its runbook, and an unrelated word finds none', slowTest(), () => {
  for (const [word, meant] of Object.entries({
    certificats: '12-rotate-certificates',
    4: '04-cluster',
    nope: undefined,
  }))
    assert.equal(/mean:\nzx runbooks\/(.*)\.ts/.exec(zx([word]).stderr)?.[1], meant)
})

test('custom scripts run from standard input and from arguments', slowTest(), () => {
  assert.equal(zx([], 'console.log(await $`echo hello`.text())').stdout, 'hello\n\n')
  assert.equal(zx(['-e', 'console.log(argv._)', 'a']).stdout, "[ 'a' ]\n")
})

test('the list ends quietly if its reader closes the pipe', slowTest(), () =>
  assert.equal(spawnSync('bin/zx --help | true', { cwd, shell: true, encoding: 'utf8' }).stderr, ''),
)

test('a name starts its runbook, and never a file or a directory with that name', slowTest(), () => {
  const here = temporaryFolder()
  for (const name of ['status', 'backup', 'deploy'])
    writeFileSync(join(here, name), 'console.log("the file")')
  for (const name of ['04-cluster', 'runbooks']) mkdirSync(join(here, name))
  for (const name of ['status', 'mine', 'logs', 'etcdctl', 'restore', 'version', '50-upgrade'])
    writeFileSync(join(here, `runbooks/${name}.ts`), 'console.log("mine")')
  for (const [line, expected] of [
    ['etcd-runbooks status --help', /^Usage: \S+\/bin\/etcd-runbooks status /],
    ['zx.js 04-cluster --help', /^Usage: \S+ runbooks\/04-cluster\.ts /],
    ['etcd-runbooks mine', /^mine\n$/],
    ['zx backup --help', /^Usage: \S+ runbooks\/08-backup\.ts /],
    ['etcd-runbooks help diagnose', /^Usage: \S+ 21-diagnose /],
    ['etcd-runbooks help', /etcd-runbooks all\s+Set up/],
    ['etcd-runbooks help mine', /etcd-runbooks all\s+Set up/],
    ...['logs', 'etcdctl', 'restore', 'version', 'upgrade'].map(
      name => [`etcd-runbooks ${name}`, /^mine\n$/] as const,
    ),
    ['etcd-runbooks 10-upgrade --help', /^Usage: \S+ 10-upgrade /],
    ['etcd-runbooks deploy', /^There is no script deploy .*write \.\/deploy\n/s],
    ['zx deploy', /^the file\n$/],
  ] as const) {
    const [program, ...words] = line.split(' ')
    const { stdout, stderr } = spawnSync(`${cwd}bin/${program}`, words, { cwd: here, encoding: 'utf8' })
    assert.match(stdout + stderr, expected)
  }
})
