import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { interrupts } from '../../../lib/cli/interrupts.ts'

test('the first signal lets the current host finish, and the next checkpoint stops with 130', t => {
  const said: string[] = []
  const stopping = interrupts(line => said.push(line))
  t.after(stopping.dispose)
  stopping.checkpoint('etcd1')
  stopping.busy('the restart of etcd2', 120)
  process.emit('SIGINT')
  assert.deepEqual(said, ['Finishing the restart of etcd2 first (up to 120 s); press again to stop at once.'])
  assert.throws(() => stopping.checkpoint('etcd2'), { exit: 130, message: 'Stopped after etcd2' })
})

test('the second signal stops at once and says what may still run', async t => {
  const said: string[] = []
  const codes: unknown[] = []
  const stopping = interrupts(
    line => said.push(line),
    () => codes.push('ended'),
  )
  t.after(stopping.dispose)
  t.mock.method(process, 'exit', (code: unknown) => codes.push(code))
  stopping.busy('the restart of etcd2', 120)
  process.emit('SIGTERM')
  process.emit('SIGTERM')
  await setImmediate()
  assert.deepEqual(codes, ['ended', 130])
  assert.match(
    said[1] ?? '',
    /the restart of etcd2 may still run on its host for up to 120 s and keeps the lock/,
  )
})

const signals = ['SIGINT', 'SIGTERM'] as const
const listeners = () => signals.map(signal => process.listenerCount(signal))

/** Runs side by side, what each said, and the code that the process would have ended with. */
const sideBySide = (t: TestContext, count: number) => {
  const said: string[] = []
  const exits: unknown[] = []
  t.mock.method(process, 'exit', (code: unknown) => void exits.push(code))
  const runs = Array.from({ length: count }, (_, at) =>
    interrupts(
      line => said.push(`${at} ${line.split(' ')[0]}`),
      () => said.push(`${at} end`),
    ),
  )
  return { said, exits, runs }
}

test('however many clusters are worked on, Node does not warn, and nothing is left behind', async t => {
  const before = listeners()
  const warned = t.mock.method(process, 'emitWarning', () => {})
  const { runs } = sideBySide(t, 16)
  for (const run of runs) run.dispose()
  assert.deepEqual([listeners(), warned.mock.callCount()], [before, 0])
})

test('asked once, each run stops at its next checkpoint; asked twice, all come to their end at once', async t => {
  const { said, exits, runs } = sideBySide(t, 2)
  runs[0]!.checkpoint('etcd1')
  process.emit('SIGINT')
  assert.deepEqual(said, ['0 Finishing', '1 Finishing'])
  for (const run of runs) assert.throws(() => run.checkpoint('etcd1'), { exit: 130, message: /after etcd1/ })
  process.emit('SIGTERM')
  assert.deepEqual(said.slice(2), ['0 Stopped', '0 end', '1 Stopped', '1 end'])
  await setImmediate()
  assert.equal(exits[0], 130)
  for (const run of runs) run.dispose()
})

test('a run that is over hears nothing any more', t => {
  const { said, runs } = sideBySide(t, 2)
  runs[0]!.dispose()
  process.emit('SIGINT')
  assert.deepEqual(said, ['1 Finishing'])
  runs[1]!.dispose()
})
