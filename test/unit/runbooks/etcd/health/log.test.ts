import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../lib/steps/script.ts'
import { entriesOf, LINE_MAX, stubJournal, stubLog } from '../../../../simulation/journal.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const log = (level: string, msg: string, more = {}) =>
  JSON.stringify({ level, msg, ...more, stacktrace: 'a\n\tb' })

const START = ['Starting etcd.service - etcd member etcd1 of demo...', log('info', 'Running: ')]
const EXIT = ["etcd.service: Failed with result 'exit-code'.", 'Failed to start etcd.service - etcd member.']
const RESTART = ['etcd.service: Scheduled restart job, restart counter is at 1.', ...START]
const KILL = 'etcd.service: Main process exited, code=killed, status=9/KILL'
const NO_BINARY = 'etcd.service: Failed to locate executable /opt/etcd: No such file or directory'
const REFUSED = log('warn', 'failed to verify flags', { error: 'bad "x"' })
const STOP = log('error', 'setting up serving from embedded etcd failed.', { error: 'http: Server closed' })
const TRACE = ['panic: again', '', 'goroutine 1 [running]:', 'main.main()', '\tmain.go:31']

/** etcd logs the server name of a rejected connection, which needs no certificate. */
const rejected = (name: string) => log('warn', 'rejected connection', { 'server-name': name, error: 'EOF' })
/** A line in which `text` starts the second entry of the journal. */
const forged = (text: string, filler = 'a') =>
  rejected(filler.repeat(LINE_MAX - rejected('@').indexOf('@')) + text)
const FORGED_PANIC = forged('panic: invalid database')

const CASES: [title: string, journal: (string | string[])[], errors: string][] = [
  ['the errors of every stop', [log('fatal', 'disk'), STOP, EXIT], 'disk'],
  ['a kill after a rollback', [REFUSED, EXIT, START, KILL], KILL],
  ['a start after a rollback', [REFUSED, EXIT, START], ''],
  ['an automatic restart', [REFUSED, EXIT, RESTART], 'failed to verify flags: bad "x"'],
  ['another cause after a restart', [REFUSED, EXIT, RESTART, NO_BINARY, EXIT], NO_BINARY],
  ['a logged panic', [log('panic', 'job failed', { panic: 'unmarshal' }), TRACE], 'job failed: unmarshal'],
  ['a signal', ['SIGABRT: abort', 'PC=0x46 m=0', 'cs 0x33', 'fs 0x0', 'gs 0x0', EXIT], 'SIGABRT: abort'],
  ['a panic of the runtime', [TRACE, EXIT], 'panic: again'],
  ['a panic that a client forged', [FORGED_PANIC, KILL], KILL],
  [
    'a start that a client forged',
    [REFUSED, forged(`Starting ${'.'.repeat(LINE_MAX)}`)],
    'failed to verify flags: bad "x"',
  ],
  ['a server name that is a message of etcd', [rejected('failed to verify flags'), KILL], KILL],
]
for (const [title, journal, errors] of CASES)
  test(`last_etcd_errors: ${title}`, async t => {
    const box = sandbox(t)
    stubJournal(box, entriesOf([START, ...journal].flat()))
    assert.deepEqual(await box.run([call(['last_etcd_errors', 'etcd.service'])]), { code: 0, stderr: '' })
    assert.equal(box.read('printed')?.trim(), errors)
  })

const CORRUPT = log('panic', 'failed to open database', { error: 'invalid database' })
const [head, rest] = entriesOf([FORGED_PANIC])
const started = entriesOf(['Starting etcd.service...'])

for (const [title, entries, expected] of [
  ['a real error', entriesOf([...START, FORGED_PANIC, CORRUPT, ...TRACE]), `${CORRUPT}\npanic: again`],
  ['a split line', [...started, head!, rest!], ''],
  ['a line in three parts', entriesOf([...START, forged(`${'a'.repeat(LINE_MAX)}panic: a`)]), ''],
  ['a split line with control characters', entriesOf([...START, forged('panic: a', '\x7f')]), ''],
  ['a split line around a message of systemd', [...started, head!, ...started, rest!], ''],
  ['a line that starts before the oldest entry', [rest!], ''],
  [
    'a line whose start was suppressed',
    [...entriesOf([...START, 'Suppressed 9 messages from etcd.service']), { ...rest!, stream: 1 }],
    '',
  ],
  ['fields in a line that is not JSON', entriesOf([...START, `WARNING: header ${CORRUPT}`]), ''],
] as const)
  test(`last_start: ${title}`, async t => {
    const box = sandbox(t)
    stubJournal(box, [...entries])
    await box.run([call(['last_start', 'etcd.service'])])
    assert.equal(box.read('printed')?.trim(), expected)
  })

test('only a JSON line of etcd can have the hash of a compaction', async t => {
  const box = sandbox(t)
  const line = (hash: number) => log('info', 'storing new hash', { hash })
  box.stub('systemctl', ':')
  stubLog(box, line(1), line(2), `WARNING: header ${line(3)}`)
  await box.run([call(['last_compaction_hash', 'etcd.service'])])
  assert.equal(box.read('printed')?.trim(), line(2))
})

test('a journal of long lines does not stall the search for errors', slowTest(), async t => {
  const box = sandbox(t)
  const long = (at: number) => log(at % 2 ? 'warn' : 'error', 'failed', { key: '"'.repeat(24_000) })
  stubLog(box, ...Array.from({ length: 990 }, (_, at) => long(at)), KILL)
  // The limit is on processor time, so other processes do not matter.
  await box.run([sh`ulimit -t 2`, call(['last_etcd_errors', 'etcd.service'])])
  assert.equal(box.read('printed'), `failed\n${KILL}\n`)
})
