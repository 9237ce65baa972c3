import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as bench from '../../../bench/report.ts'
import * as reliability from '../../../reliability/report.ts'
import { tablesOf } from '../../../reliability/tables.ts'
import { textOf } from './files.ts'

test('the pages have the figures of the saved results', () => {
  const pages = [...bench.pagesOf(bench.loadResults()), reliability.pageOf(reliability.loadResults()!)]
  for (const [file, text] of pages) assert.equal(textOf(file), text, `${file}: run npm run docs`)
})

test('the tables show failed cases, cases without a result, and lost writes', () => {
  const fault = { part: 'nemeses', id: 'N1', title: 'A crash' } as const
  const seen = { acknowledged: 1200, unknown: 0, lost: 3, longestGapMs: 9 }
  const cases = [fault, { ...fault, outcome: { ok: false, seen } }]
  const text = tablesOf({ seed: 1, allBoundaries: false, cases })
  assert.match(text, /1 of 2 cases were run, and 0 passed/)
  assert.match(text, /Nemeses \| \*\*0 of 2\*\* \| 1,200 \| 3 /)
})
