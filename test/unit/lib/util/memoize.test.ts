import assert from 'node:assert/strict'
import { test } from 'node:test'
import { memoize } from '../../../../lib/util/functions.ts'

test('a result is computed once, even if it is undefined', () => {
  const asked: string[] = []
  const find = memoize(text => {
    asked.push(text)
    return text === 'none' ? undefined : { text }
  })
  assert.equal(find('a'), find('a'))
  assert.equal(find('none'), undefined)
  assert.equal(find('none'), undefined)
  assert.deepEqual(find('b'), { text: 'b' })
  assert.deepEqual(asked, ['a', 'none', 'b'])
})

test('the cache is bounded, and evicted results are computed again', () => {
  let worked = 0
  const find = memoize(text => {
    worked++
    return text.length
  })
  for (let n = 0; n < 2000; n++) assert.equal(find(`text ${n}`), `text ${n}`.length)
  assert.equal(find('text 0'), 6)
  assert.equal(worked, 2001)
})
