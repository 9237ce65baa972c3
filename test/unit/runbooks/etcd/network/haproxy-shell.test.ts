import assert from 'node:assert/strict'
import { mkdirSync, utimesSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { call, sandbox } from '../../../../simulation/sandbox.ts'

type Process = [pid: number, name: string, parent: number, ageSeconds: number]

/** A machine with these processes in /proc. HAProxy's master has the PID 7. */
const machine = (t: TestContext, ...processes: Process[]) => {
  const box = sandbox(t, { '/proc/self': 'work/self', '/proc/[0-9]': 'work/[0-9]' })
  const add = (folder: string, [pid, name, parent, age]: Process) => {
    mkdirSync(box.at(`work/${folder}`))
    box.write(`work/${folder}/status`, `Name:\t${name}\nPPid:\t${parent}\n`)
    box.write(`work/${folder}/stat`, `${pid} (${name}) S ${parent} ${'0 '.repeat(17)}${1e8 - age * 100} 0\n`)
  }
  add('self', [999, 'cat', 998, 0])
  for (const process of processes) add(String(process[0]), process)
  box.stub('systemctl', 'echo 7')
  const printed = async (...words: string[]) => {
    assert.deepEqual(await box.run([call(words)]), { code: 0, stderr: '' })
    return box.read('printed')
  }
  return { ...box, printed }
}

const WORKERS: Process[] = [
  [20, 'haproxy', 7, 86_400],
  [21, 'haproxy', 7, 100],
  [30, 'haproxy', 7, 9.5],
]

test('worker_ages prints the newest worker first, and no other process', async t => {
  const { printed } = machine(t, ...WORKERS, [40, 'haproxy', 77, 1], [41, 'sh', 7, 1], [7, 'haproxy', 1, 1e5])
  assert.equal(await printed('worker_ages', 'haproxy.service'), '30 9.50\n21 100.00\n20 86400.00\n')
})

test('a stopped HAProxy has no workers and no newer files, also next to a process without a parent', async t => {
  const { printed, stub, at } = machine(t, [1, 'haproxy', 0, 5])
  stub('systemctl', 'echo 0')
  stub('stat', 'echo must not run >&2')
  assert.equal(await printed('worker_ages', 'haproxy.service'), '')
  assert.equal(await printed('newer_than_worker', 'haproxy.service', at('script')), '')
})

test('a file is newer than the worker if it changed between its start and now', async t => {
  const { printed, stub } = machine(t, ...WORKERS)
  stub('date', 'echo 1000.0')
  stub('stat', "printf '%s\\n' '990.4 /before' '990.6 /after' '1000.5 /now' '1002.0 /future'")
  assert.equal(await printed('newer_than_worker', 'haproxy.service', '/a'), '/after\n/now\n')
})

test('a restored file with an old mtime is newer than the worker', async t => {
  const { printed, write, at } = machine(t, WORKERS[0]!)
  write('restored', '')
  utimesSync(at('restored'), 0, 0)
  assert.equal(await printed('newer_than_worker', 'haproxy.service', at('restored')), `${at('restored')}\n`)
})

test('kill_old_workers keeps the current worker, and fails if an old worker stays', async t => {
  for (const exits of [true, false]) {
    const { run, read, at } = machine(t, ...WORKERS)
    // kill is built into the shell, so a stub cannot replace it.
    const fakes = `kill() { echo "$1"; ${exits ? `rm -r ${at('work')}/"$1"` : 'false'}; }
retry() { shift 2; "$@"; }`
    const { code } = await run([{ parts: [fakes] }, call(['kill_old_workers', 'haproxy.service'])])
    assert.deepEqual([code, read('printed')], [exits ? 0 : 1, '21\n20\n'])
  }
})

test('read_through prints one line for each URL that fails, with the cause from gRPC', async t => {
  const { printed, stub } = machine(t)
  stub(
    'etcdctl',
    `case "$*" in
  *10.0.0.21*) printf '%s\\n' '{"level":"warn","error":"rpc error: code = Unavailable desc = connection refused"}' 'Error: context deadline exceeded' >&2; exit 1 ;;
  *10.0.0.22*) echo 'Error: permission denied' >&2; exit 1 ;;
esac
echo value`,
  )
  const urls = [20, 21, 22].map(end => `http://10.0.0.${end}:2379`)
  assert.deepEqual((await printed('read_through', ...urls))!.trim().split('\n').sort(), [
    'http://10.0.0.21:2379 connection refused',
    'http://10.0.0.22:2379 Error: permission denied',
  ])
})
