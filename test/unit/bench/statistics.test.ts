import assert from 'node:assert/strict'
import { test } from 'node:test'
import { longestGap } from '../../bench/measure.ts'
import { median, rounded, slope } from '../../bench/statistics.ts'
import type { Operation } from '../../reliability/checker/history.ts'

test('the median is the middle value, or the mean of the two middle values', () => {
  assert.equal(median([9, 1, 5]), 5)
  assert.equal(median([10, 2, 1, 4]), 3)
  assert.throws(() => median([]), /nothing was measured/)
})

test('a slope ignores the fixed cost', () => {
  assert.equal(
    slope([
      [0, 500],
      [10, 580],
      [100, 1300],
    ]),
    8,
  )
  assert.throws(() => slope([[1, 2]]), /two different places/)
})

test('a ratio has three digits', () => {
  assert.deepEqual([18.456, 0.12345, 1234.5].map(rounded), [18.5, 0.123, 1230])
})

const at = (time: number, change: Partial<Operation> = {}) =>
  ({ client: 1, kind: 'put', key: 'k', call: time - 1, return: time, outcome: 'ok', ...change }) as Operation

test('the longest gap is between acknowledged writes, and the window’s ends count', () => {
  const operations = [at(30), at(10), at(45, { outcome: 'unknown' }), at(50, { kind: 'read' }), at(60)]
  assert.equal(longestGap(operations, { from: 5, to: 70 }), 30)
  assert.equal(longestGap(operations, { from: 5, to: 200 }), 140)
  assert.equal(longestGap([], { from: 5, to: 70 }), 65)
})
