import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as later } from 'node:timers/promises'
import { limiter } from '../../../../lib/util/functions.ts'

test('the limit on parallel tasks holds, even if tasks fail', async () => {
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

test('a new task cannot overtake a waiting task', async () => {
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
