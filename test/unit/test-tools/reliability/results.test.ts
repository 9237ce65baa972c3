import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Outcome, PartName } from '../../../reliability/case.ts'
import { type CaseResult, lastLine, read, totalOf, written } from '../../../reliability/results.ts'
import { tablesOf } from '../../../reliability/tables.ts'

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
    kept('simulated kills', 'd', { ok: true, count: 7 }),
  ]
  assert.equal(
    lastLine(cases),
    'acknowledged 15, lost 1, boundaries 1 of 2 converged, nemeses 1 of 1, simulated kills 7',
  )
  assert.equal(totalOf(cases).of, 5)
  assert.equal(totalOf(cases).seen.longestGapMs, 50)
})

const run = (...cases: CaseResult[]) => ({ seed: 1, allBoundaries: false, cases })

test('each case is saved on one line, with the first line of its note', () => {
  const text = written(run(kept('nemeses', 'N1', { ok: false, note: 'why\nmore' }), kept('nemeses', 'N2')))
  assert.equal(text.trim().split('\n').length, 4)
  assert.deepEqual(read(text).cases[0]?.outcome, { ok: false, said: 'why' })
  assert.equal(written(read(text)), text)
})

test('the page sums up bad input, but lists each failure and shows an incomplete run', () => {
  const cases = [kept('inputs', 'good', { ok: true }), kept('inputs', 'bad', { ok: false, said: 'why' })]
  const page = tablesOf(run(...cases))
  assert.match(page, /\| Bad input \| \*\*1 of 2\*\* .*\| inputs · bad \| bad \| `` why `` \|/s)
  assert.doesNotMatch(page, /good|incomplete/)
  assert.match(tablesOf(run(...cases, kept('nemeses', 'N1'))), /incomplete: 1 cases.*2 of 3 cases were run/s)
})
