import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import type { Event } from '../../../../lib/output/events.ts'
import { sshConnector } from '../../../../lib/ssh/connection.ts'
import { commandLog } from '../../../../lib/steps/command-log.ts'
import { connectCluster } from '../../../../lib/steps/connect.ts'
import { factCache } from '../../../../lib/steps/facts.ts'
import { sh, upload, withCleanup } from '../../../../lib/steps/script.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { sudoLogProblem } from '../../../../runbooks/etcd/health/preflight/sudo-log.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { SHELL_FILES } from '../../../../runbooks/etcd/launcher/shell-files.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { CRASHES } from '../../../simulation/crashes.ts'
import { loaded } from '../../../simulation/inventory.ts'
import { needs } from '../../../simulation/needs.ts'
import { localSsh } from './local-ssh.ts'

const demo = forRun(loaded('clusters: { demo: { members: { etcd1: 10.0.0.11 } } }')[0]!)
const library = { files: SHELL_FILES, variables: { CLIENT_PORT: 2379 } }
const ssh = sshConnector(library, {}, () => {})
const { skip } = needs('root')

test('a host answers queries, gets uploads, and stops a script at the first failure', { skip }, async t => {
  localSsh(t)
  const { cluster, connections } = await connectCluster(demo, ssh, factCache())
  const host = cluster.members[0]!
  assert.equal(await host.output('echo "$((6 * 7))"'), '42')
  const { offsetMs, uncertaintyMs } = await host.clock()
  const { exitCode, stdout, stderr } = await host.$({ nothrow: true })`
    echo ok
    (cd "$SESSION" && cat ${upload('one ')} ${upload(async () => 'two')} >&2; exit 3)
    echo never`
  await connections.get(host.machine)!.close()
  assert.ok(Math.abs(offsetMs) <= uncertaintyMs + 200, `${offsetMs} ± ${uncertaintyMs}`)
  assert.deepEqual([exitCode, stdout, stderr], [3, 'ok\n', 'one two'])
})

test('a failed read throws its own error, and the other reads of its batch work', { skip }, async t => {
  const { folder } = localSsh(t)
  symlinkSync('loop', `${folder}/loop`)
  writeFileSync(`${folder}/good`, 'good')
  const { cluster, connections } = await connectCluster(demo, ssh, factCache())
  const host = cluster.members[0]!
  t.after(connections.get(host.machine)!.close)
  const reads = [
    ...['loop', 'good', 'missing'].map(name => host.text(`${folder}/${name}`)),
    host.output('df --wrong-option'),
    host.output('echo other'),
    host.test('true'),
    host.test('false'),
    host.test('grep x /missing'),
    host.test('nonesuch | grep x'),
    host.tryOutput('echo a').then(({ text }) => text),
    host.tryOutput('echo a; exit 3').then(({ text, failure }) => [text, failure?.details.because]),
  ]
  const shown = ({ exit, message, details }: Problem) => `${exit} ${message}: ${details.because}`
  assert.deepEqual(await Promise.all(reads.map(read => read.catch(shown))), [
    `1 Cannot read ${folder}/loop on etcd1: Too many levels of symbolic links`,
    'good',
    undefined,
    '1 Cannot read the state of etcd1: df exited with code 1',
    'other',
    true,
    false,
    '1 Cannot read the state of etcd1: grep exited with code 2',
    '1 Cannot read the state of etcd1: nonesuch is not installed',
    'a',
    [undefined, 'echo exited with code 3'],
  ])
})

test('an error shows its cause, and guesses one only if there is none', { skip }, async t => {
  const { folder } = localSsh(t)
  const [cause, stack] = CRASHES.at(-1)!
  writeFileSync(`${folder}/crash`, `${cause}\n${stack}\n`)
  const { cluster, connections } = await connectCluster(demo, ssh, factCache())
  const host = cluster.members[0]!
  t.after(connections.get(host.machine)!.close)
  const shown = ({ details }: Problem) => [details.output, /name resolution/.test(adviceText(details.next))]
  const failures = [
    host.$`cat ${folder}/crash >&2; exit 2`,
    host.output(`(cat ${folder}/crash >&2; exit 2)`),
    host.output('(echo x509: expired >&2; false)'),
    host.output('false'),
  ]
  assert.deepEqual(await Promise.all(failures.map(failure => failure.catch(shown))), [
    [cause, false],
    [cause, false],
    ['x509: expired', false],
    [undefined, true],
  ])
})

test('growing files emit progress, and change neither this answer nor the next', { skip }, async t => {
  const { folder } = localSsh(t)
  const seen = new Set<string>()
  const emit = (event: Event) => {
    if (event.event === 'output') seen.add(event.line)
    if (event.event !== 'progress') return
    seen.add(`${event.what} ${event.bytes / 1e6}`)
    writeFileSync(`${folder}/${event.what} seen`, '')
  }
  const log = commandLog(emit)
  const { cluster, connections } = await connectCluster(
    demo,
    sshConnector(library, {}, emit),
    factCache(),
    log,
  )
  const host = cluster.members[0]!
  t.after(connections.get(host.machine)!.close)
  const growth = { total: 50e6, files: { save: `${folder}/a b.*`, restore: `${folder}/db` } }
  const { exitCode, stdout, stderr } = await log.during(
    'Grow',
    false,
    () => host.change({ growth, nothrow: true })`
    cd ${folder}
    touch 'a b.small'
    truncate -s 20kB db
    truncate -s 20MB 'a b.part'
    until [ -e 'save seen' ]; do sleep 0.05; done
    rm 'a b.part'
    truncate -s 49999968 db
    until [ -e 'restore seen' ]; do sleep 0.05; done
    echo full
    exit 3`,
  )
  assert.deepEqual([exitCode, stdout, stderr], [3, 'full\n', ''])
  assert.deepEqual(
    [...seen].filter(line => line !== 'full'),
    ['save 20', 'save 50', 'restore 50'],
  )
  assert.equal((await host.$`sleep 1.2`).stdout, '')
})

test('a cleanup runs after a timeout, and does not keep the watcher of growing files alive', {
  skip,
}, async t => {
  const { folder } = localSsh(t)
  const log = commandLog(() => {})
  const { cluster, connections } = await connectCluster(demo, ssh, factCache(), log)
  const host = cluster.members[0]!
  t.after(connections.get(host.machine)!.close)
  const growth = { total: 50e6, files: { save: `${folder}/db` } }
  const cleanup = sh`sleep 0.1\necho $size_watcher >${folder}/watcher`
  for (const [script, timeout, code] of [
    [sh`true`, 60, 0],
    [sh`false`, 60, 1],
    [sh`sleep 99`, 3, 124],
  ] as const) {
    rmSync(`${folder}/watcher`, { force: true })
    const work = () => host.change({ growth, timeout, nothrow: true })`${withCleanup(script, cleanup)}`
    assert.equal((await log.during('Grow', false, work)).exitCode, code)
    assert.ok(!existsSync(`/proc/${readFileSync(`${folder}/watcher`, 'utf8').trim()}`))
  }
})

test('a failed login makes the host unreachable, and its reads throw', async t => {
  localSsh(t, { ssh: 'echo "connect to host 10.0.0.11: No route to host" >&2; exit 255' })
  const connection = await ssh(demo.members[0]!)
  assert.equal(connection.unreachable?.exit, 3)
  await assert.rejects(connection.query(['clock']), { exit: 3 })
})

for (const [logs, sudo, level, exit] of [
  ['nothing', '"$@"', undefined, 0],
  ['input', 'cat | "$@"', 'fail', 5],
] as const)
  test(`if sudo logs ${logs}, the upload of a secret exits with code ${exit}`, { skip }, async t => {
    localSsh(t, { sudo: `shift; ${sudo}` }, { user: 'nobody' })
    const { cluster, connections } = await connectCluster(demo, ssh, factCache())
    const host = cluster.members[0]!
    t.after(connections.get(host.machine)!.close)
    assert.equal(sudoLogProblem(host)?.level, level)
    const key = Buffer.from('-----BEGIN PRIVATE KEY-----')
    const append = { path: '/run/etcd-runbooks/key', chunks: [Buffer.from('a snapshot')] }
    const uploads = [key, new Secret('hunter2')].map(content => () => host.$`: ${upload(content)}`)
    for (const send of [...uploads, () => host.$({ append })`:`]) {
      const result = await send().catch(error => error)
      assert.equal(result.exit ?? result.exitCode, exit)
    }
  })

const logged = async (t: TestContext, sudo: string) => {
  const { run } = localSsh(t, { sudo: `shift; ${sudo} | tee /run/etcd-runbooks/log` }, { user: 'nobody' })
  const { cluster, connections } = await connectCluster(demo, ssh, factCache())
  t.after(connections.get(cluster.members[0]!.machine)!.close)
  return { host: cluster.members[0]!, run }
}

test(
  'if sudo logs its output, reads are encrypted, and keep their exit codes',
  needs('root', 'openssl'),
  async t => {
    const { host, run } = await logged(t, '"$@"')
    const [path, text] = ['/run/etcd-runbooks/secret', 'hunter2 ü\n'.repeat(50_000)]
    writeFileSync(`${run}/secret`, text)
    const chunks: Buffer[] = []
    await host.$({ stdout: bytes => void chunks.push(bytes) })`cat ${path}`
    const failure = await host.$({ nothrow: true })`cat ${path}; (exit 7); echo unreached`
    assert.deepEqual(
      [await host.text(path), String(Buffer.concat(chunks)), failure.stdout],
      [text, text, text],
    )
    assert.deepEqual(
      [failure.exitCode, await host.test('false'), sudoLogProblem(host)],
      [7, false, undefined],
    )
    const log = readFileSync(`${run}/log`, 'latin1')
    assert.ok(log.length > 2 * text.length)
    assert.doesNotMatch(log, /hunter2/)
  },
)

for (const [cause, sudo] of [
  ['sudo also logs its input', 'cat | "$@"'],
  [
    'openssl fails',
    'OPENSSL_CONF=/run/etcd-runbooks/openssl.cnf; export OPENSSL_CONF; printf "openssl_conf=a\\n[a]\\nalg_section=b\\n[b]\\ndefault_properties=provider=none\\n" >$OPENSSL_CONF; "$@"',
  ],
] as const)
  test(`logged output is refused if ${cause}, and reads still work`, { skip }, async t => {
    const { host } = await logged(t, sudo)
    assert.deepEqual([host.sudoLogs?.output, sudoLogProblem(host)?.exit], [true, 5])
    assert.equal(await host.output('echo 42'), '42')
  })

test('a syntax error names its file and line, and breaks only the scripts that use the file', {
  skip,
}, async t => {
  localSsh(t)
  const files = new Map([
    ['batch.sh', SHELL_FILES.get('lib/ssh/batch.sh')!],
    ['good/answer.sh', 'answer() { double 21; }'],
    ['good/double.sh', 'double() { echo $(($1 * 2)); }'],
    ['tasks/typo.sh', '\n\nbroken() { if true; }'],
  ])
  const connector = sshConnector({ files, variables: {} }, {}, () => {})
  const { cluster, connections } = await connectCluster(demo, connector, factCache())
  const host = cluster.members[0]!
  const { stderr } = await host.$({ nothrow: true })`broken`
  const answers = [await host.output('answer'), (await host.$`answer`).stdout]
  await connections.get(host.machine)!.close()
  assert.match(stderr, / 3: \S+\/tasks\/typo\.sh: Syntax error/)
  assert.deepEqual(answers, ['42', '42\n'])
})
