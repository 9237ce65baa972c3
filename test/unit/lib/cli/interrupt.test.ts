import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { interrupts } from '../../../../lib/cli/interrupts.ts'

const listeners = () => ['SIGINT', 'SIGTERM'].map(signal => process.listenerCount(signal))

/** Starts a run. `printed` has its messages, and `end` once its output is closed. */
const start = (t: TestContext) => {
  const printed: string[] = []
  const run = interrupts(
    line => printed.push(line),
    () => printed.push('end'),
  )
  t.after(run.dispose)
  run.busy('the restart of etcd2', 120)
  return { ...run, printed }
}

test('the first signal stops each run at its next checkpoint, and the second signal immediately', async t => {
  const exit = t.mock.method(process, 'exit', () => {})
  const runs = [start(t), start(t)]
  runs[0]!.checkpoint('etcd1')
  process.emit('SIGINT')
  for (const { printed, checkpoint } of runs) {
    assert.deepEqual(printed, [
      'Finishing the restart of etcd2 first (up to 120 s). Press Ctrl-C again to stop immediately.',
    ])
    assert.throws(() => checkpoint('etcd2'), { exit: 130, message: 'Stopped after etcd2' })
  }
  process.emit('SIGTERM')
  for (const { printed } of runs)
    assert.match(printed.join(), /etcd2 may still run on its host for up to 120 s and keeps the lock.*,end$/)
  assert.equal(exit.mock.callCount(), 0)
  await setImmediate()
  assert.deepEqual(exit.mock.calls[0]?.arguments, [130])
})

test('before the first change, a signal promises no time', t => {
  const printed: string[] = []
  t.after(interrupts(line => printed.push(line)).dispose)
  process.emit('SIGINT')
  assert.deepEqual(printed, ['Finishing the current step first. Press Ctrl-C again to stop immediately.'])
})

test('many parallel runs cause no warning from Node, and leave no listener', t => {
  const before = listeners()
  const warned = t.mock.method(process, 'emitWarning', () => {})
  for (const run of Array.from({ length: 16 }, () => start(t))) run.dispose()
  assert.deepEqual([listeners(), warned.mock.callCount()], [before, 0])
})

test('a finished run ignores signals', t => {
  const [finished, running] = [start(t), start(t)]
  finished.dispose()
  process.emit('SIGTERM')
  assert.deepEqual([finished.printed.length, running.printed.length], [0, 1])
})

test('a Ctrl-C that npm passes on counts once', t => {
  process.env.npm_command = 'exec'
  t.after(() => delete process.env.npm_command)
  const { printed } = start(t)
  process.emit('SIGINT')
  process.emit('SIGINT')
  assert.equal(printed.length, 1)
})
