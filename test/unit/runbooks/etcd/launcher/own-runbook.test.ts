import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { region, shareScreen } from '../../../../../lib/output/screen.ts'
import { ROOT } from '../../../../lab/paths.ts'
import { sampleOf } from '../../../../simulation/kill.ts'
import { needs } from '../../../../simulation/needs.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { localSsh } from '../../../lib/ssh/local-ssh.ts'

/** Runs a runbook whose line 3 is `body`, with this machine as its host. */
const run = (t: TestContext, body: string, words = '--dry-run') => {
  localSsh(t)
  const cwd = temporaryFolder()
  writeFileSync(
    `${cwd}/hosts.yaml`,
    'clusters: { demo: { members: { etcd1: 192.0.2.1 }, ssh: { user: root } } }',
  )
  writeFileSync(
    `${cwd}/own.ts`,
    `import { runbook } from '${ROOT}runbooks/etcd/index.ts'; const preset = $({ quiet: true })
    runbook(import.meta, { title: 'Own', exceptions: [{ guards: 'all' }] }, async ({ change, rolling, table, members: [host] }) => {
    ${body} })`,
  )
  const { status, stdout, stderr } = spawnSync(`${ROOT}bin/zx`, ['own.ts', ...words.split(' ')], {
    cwd,
    encoding: 'utf8',
    timeout: 60_000,
  })
  return {
    status,
    stdout,
    stderr,
    all: stdout + stderr,
    touched: readdirSync(cwd)
      .filter(name => name.length === 1)
      .join(''),
  }
}

test('a dry run only lists each form of $ in the work of a step', slowTest(needs('root')), t => {
  const copy = `${temporaryFolder()}/zx`
  cpSync(`${ROOT}node_modules/zx`, copy, { recursive: true })
  const body = `const other = globalThis.require('${copy}'); await $\`touch a\`
    await change('Touch', [host], () => Promise.all([$\`touch b\`, $.sync\`touch c\`, preset\`touch d\`, within(() => other.$\`touch e\`)]))`
  const { touched, all } = run(t, body, '--dry-run --verbose')
  assert.equal(touched, 'a', all)
  assert.match(all, /here +\$ touch ….*The steps were not applied/s)
  assert.equal(run(t, body, '--yes').touched, 'abcde')
})

test('a dry run lists a local command without its arguments and variables', slowTest(needs('root')), t => {
  const body = `const token = ['hunter', 2].join('')
    await change('Call', [host], () => Promise.all([$\`curl -u deploy:\${token}\`, $\`T=\${\`a \${token}\`} env\`]))`
  for (const words of sampleOf(['--dry-run --verbose', '--dry-run --json'], 2)) {
    const { all } = run(t, body, words)
    assert.match(all, /curl …/)
    assert.doesNotMatch(all, /hunter/)
  }
})

test('host.$ has the methods of zx, and echo stays out of --json', slowTest(needs('root')), t => {
  const body =
    'echo(JSON.stringify([await host.$`echo a; false`.nothrow().text(), await host.$`seq 2`.quiet().lines(), await host.$`echo 3`.json()]))'
  assert.equal(run(t, body, '--json').stderr, '["a\\n",["1","2"],3]\n')
})

test('a table takes numbers, and a log gets no frames of a spinner', slowTest(needs('root')), t => {
  const { all } = run(t, "await spinner(() => sleep(300)); table({ columns: ['keys'], rows: [[20480]] })")
  assert.match(all, /^ +20480$/m)
  assert.doesNotMatch(all, /\r/)
})

const MISTAKES = [
  ["await change('Ask', [host], () => question('Name?'))", 2, /“Name\?” needs an answer/],
  ["await change('Read', [host], async () => host.no.such)", 1, /reading 'such'.*at own\.ts:3:/s],
  ['await $`exit 7`', 1, /exit code 7.*at own\.ts:3:/s],
  ['$.sync`exit 7`', 1, /exit code 7.*at own\.ts:3:/s],
  ['await host.$`exit 7`', 1, /failed on etcd1, at own\.ts:3:/],
  ["await host.$`true`.timeout('5s')", 1, /timeout: SECONDS.*at own\.ts:3:/s],
  ["await host.$({ cwd: '/tmp' })`true`", 1, /Start the script with cd/],
  ["await rolling('Set', [host], () => [], 'etcd')", 1, /such as etcdService\(run\).*at own\.ts:3:/s],
  ['const = 1', 1, /own\.ts:3/],
] as const
for (const [body, exit, expected] of sampleOf(MISTAKES, 5, 1))
  test(`a mistake is explained: ${body}`, slowTest(needs('root')), t => {
    const { status, all } = run(t, body)
    assert.match(all, expected)
    assert.doesNotMatch(all, /Report a bug/)
    assert.equal(status, exit)
  })

test('other output erases the progress line, which waits for the end of a spinner', () => {
  process.env.TERM = 'xterm'
  let screen = ''
  const stream = { isTTY: true, write: (text: string) => (screen += text) }
  shareScreen([stream])
  const { draw } = region(stream)
  for (const text of ['echo\n', 'spin\r', '  \r']) {
    draw(['step'])
    stream.write(text)
  }
  draw(['step'])
  assert.equal(screen, 'step\r\x1b[Jecho\nstep\r\x1b[Jspin\r\x1b[K  \rstep')
})

test('every dry run warns that host.$ runs, before the script starts', slowTest(needs('root')), t => {
  assert.match(run(t, "echo('first line')").all, /dry run still runs host\.\$.*first line/s)
})

test(
  'a refused dry run speaks of the real run, and counts nothing as changed',
  slowTest(needs('root')),
  t => {
    const body =
      "await change('Wait', [host], () => host.change`true`); await host.$`false && systemctl stop etcd`"
    const { status, stdout } = run(t, body, '--dry-run --json')
    assert.equal(status, 5)
    assert.match(stdout, /the real run would be refused.*"exit":5,"changed":0,.*"wouldChange":1/s)
  },
)
