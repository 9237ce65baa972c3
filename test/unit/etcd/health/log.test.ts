import assert from 'node:assert/strict'
import { test } from 'node:test'
import { call, sandbox } from '../../simulation/sandbox.ts'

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

const CASES: [title: string, journal: (string | string[])[], errors: string][] = [
  ['the errors of every stop', [log('fatal', 'disk'), STOP, EXIT], 'disk'],
  ['a kill after a rollback', [REFUSED, EXIT, START, KILL], KILL],
  ['a start after a rollback', [REFUSED, EXIT, START], ''],
  ['an automatic restart', [REFUSED, EXIT, RESTART], 'failed to verify flags: bad "x"'],
  ['another cause after a restart', [REFUSED, EXIT, RESTART, NO_BINARY, EXIT], NO_BINARY],
  ['a logged panic', [log('panic', 'job failed', { panic: 'unmarshal' }), TRACE], 'job failed: unmarshal'],
  ['a signal', ['SIGABRT: abort', 'PC=0x46 m=0', 'cs 0x33', 'fs 0x0', 'gs 0x0', EXIT], 'SIGABRT: abort'],
  ['a panic of the runtime', [TRACE, EXIT], 'panic: again'],
]
for (const [title, journal, errors] of CASES)
  test(`last_etcd_errors: ${title}`, async t => {
    const { run, stub, read } = sandbox(t)
    stub('journalctl', `cat <<'END'\n${[START, ...journal].flat().join('\n')}\nEND`)
    assert.deepEqual(await run([call(['last_etcd_errors', 'etcd.service'])]), { code: 0, stderr: '' })
    assert.equal(read('printed')?.trim(), errors)
  })
