import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as bench from '../../../bench/report.ts'
import { NOTHING } from '../../../bench/results.ts'
import { summaryOf as speedSummaryOf } from '../../../bench/summary.ts'
import * as reliability from '../../../reliability/report.ts'
import { summaryOf } from '../../../reliability/summary.ts'
import { textOf } from './files.ts'

test('the pages have the figures of the saved results', () => {
  const pages = [...bench.pagesOf(bench.loadResults()), ...reliability.pagesOf(reliability.loadResults()!)]
  for (const [file, text] of pages) assert.equal(textOf(file), text, `${file}: run npm run docs`)
})

test('the summary shows failed cases, cases without a result, and lost writes', () => {
  const fault = { part: 'nemeses', id: 'N1', title: 'A crash' } as const
  const seen = { acknowledged: 1200, unknown: 0, lost: 3, longestGapMs: 9 }
  const text = summaryOf([fault, { ...fault, outcome: { ok: false, seen } }])
  assert.match(text, /1 of 2 cases were run, and 0 passed.*1,200 acknowledged writes, 3 were lost/s)
  assert.match(text, /ends as expected \| \*\*0 of 2\*\*/)
})

test('the summary shows the pause of the scheduled backup, and only the missed targets', () => {
  const ratios = { scheduled_gap_ms: 800, scheduled_failed_writes: 2 }
  const text = speedSummaryOf({ ...NOTHING, ratios })
  assert.match(text, /scheduled backup.*2\.5 GB paused writes for 800 ms/)
  assert.deepEqual(text.match(/Missed target\S* \d+/g), ['Missed target:** 2'])
})
