import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as later } from 'node:timers/promises'
import { limiter } from '../../../lib/util/functions.ts'

test('never more than so many tasks run at once, however they end', async () => {
  const limited = limiter(2)
  let running = 0
  const work = (fails: boolean) => async () => {
    assert.ok(++running <= 2)
    await later()
    running--
    if (fails) throw new Error('failed')
  }
  const tasks = [true, false, false, true, true, false, true]
  const ended = await Promise.allSettled(tasks.map(fails => limited(work(fails))))
  assert.deepEqual(
    ended.map(({ status }) => status === 'rejected'),
    tasks,
  )
})

test('who comes while a place is handed on waits its turn', async () => {
  const limited = limiter(1)
  const order: string[] = []
  const task = (name: string) => async () => {
    order.push(`${name} in`)
    await Promise.resolve()
    order.push(`${name} out`)
  }
  const first = limited(task('first'))
  const second = limited(task('second'))
  await first.then(() => limited(task('third')))
  await second
  assert.deepEqual(order, ['first in', 'first out', 'second in', 'second out', 'third in', 'third out'])
})
