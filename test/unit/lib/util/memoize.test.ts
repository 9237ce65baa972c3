import assert from 'node:assert/strict'
import { test } from 'node:test'
import { forgetUnused, memoize } from '../../../../lib/util/functions.ts'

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

test('the cache keeps any number of results, until a whole round has not used them', () => {
  let worked = 0
  const find = memoize(() => worked++)
  const round = (texts: number) => {
    for (let n = 0; n < texts; n++) assert.equal(typeof find(`text ${n}`), 'number')
    forgetUnused()
    return worked
  }
  assert.deepEqual([round(2000), round(2000), round(500), round(2000)], [2000, 2000, 2000, 3500])
})
