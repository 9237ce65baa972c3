import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Outcome, PartName } from '../../../reliability/case.ts'
import { type CaseResult, lastLine, merged, read, totalOf, written } from '../../../reliability/results.ts'

const kept = (part: PartName, id: string, outcome?: Outcome): CaseResult => ({ part, id, title: id, outcome })
const seen = (acknowledged: number, lost: number, longestGapMs: number) => ({
  acknowledged,
  lost,
  longestGapMs,
  unknown: 0,
})
test('the last line counts writes over all cases, and cases by their part', () => {
  const cases = [
    kept('boundaries', 'a', { ok: true, seen: seen(10, 0, 5) }),
    kept('inside', 'b', { ok: false, seen: seen(5, 1, 50) }),
    kept('boundaries', 'c'),
    kept('nemeses', 'N1', { ok: true }),
  ]
  assert.equal(
    lastLine(cases),
    'acknowledged 15, lost 1, boundaries 1 of 2 converged (1 not tried), nemeses 1 of 1',
  )
  assert.equal(totalOf(cases).of, 4)
  assert.equal(totalOf(cases).seen.longestGapMs, 50)
})

test('the last outcome wins, and a skipped case keeps its earlier outcome', () => {
  const first = [
    kept('nemeses', 'N1', { ok: true }),
    kept('nemeses', 'N2'),
    kept('nemeses', 'N3', { ok: false }),
  ]
  const second = [
    kept('nemeses', 'N1'),
    kept('nemeses', 'N2', { ok: false }),
    kept('nemeses', 'N3', { ok: true }),
  ]
  assert.deepEqual(
    merged(first, second, false).map(({ id, outcome }) => [id, outcome?.ok]),
    [
      ['N1', true],
      ['N2', false],
      ['N3', true],
    ],
  )
})

test('an obsolete boundary is dropped when its row runs again', () => {
  const before = ['chain · ssh · 1', 'chain · ssh · 2', 'chain · host · 1'].map(id => kept('boundaries', id))
  const found = merged(
    [...before, kept('inside', 'chain · 1')],
    [kept('boundaries', 'chain · ssh · 2')],
    false,
  )
  assert.deepEqual(
    found.map(({ id }) => id),
    ['chain · ssh · 2', 'chain · host · 1', 'chain · 1'],
  )
})

test('an outcome keeps its title when a later run skips the case', () => {
  const before = [kept('disasters', 'random pair 1', { ok: true })]
  const skipped = { ...kept('disasters', 'random pair 1'), title: 'Other faults' }
  assert.deepEqual(merged(before, [skipped], false), before)
})

test('a full run replaces all earlier results', () => {
  assert.deepEqual(merged([kept('nemeses', 'N1', { ok: true })], [], true), [])
})

test('each row is saved on one line, with its totals', () => {
  const cases = [
    kept('nemeses', 'N1 · a', { ok: false, note: 'why\nmore' }),
    kept('boundaries', 'chain · process · 1', { ok: true, said: 'much', seen: seen(10, 0, 5) }),
    kept('boundaries', 'chain · process · 2'),
    kept('nemeses', 'N1 · b', { ok: true }),
  ]
  const text = written(cases)
  assert.equal(text.split('\n').length, 3 + 3)
  const again = read(text)
  assert.equal(lastLine(again), lastLine(cases))
  assert.deepEqual(again[0]?.outcome, { ok: false, said: 'why' })
  assert.deepEqual(again.map(({ id }) => id).sort(), cases.map(({ id }) => id).sort())
  assert.equal(written(again), text)
})
