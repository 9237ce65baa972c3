import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { withResults } from '../../../bench/report.ts'
import { merged, NOTHING, runOf } from '../../../bench/results.ts'
import { bars } from '../../../bench/svg.ts'

const page = readFileSync(new URL('../../../bench/README.md', import.meta.url), 'utf8')
const measured = {
  at: '2026-01-02T03:04Z',
  version: '1.0.0',
  commit: 'abc1234',
  quick: false,
  cores: 2,
  seconds: 7,
}
const results = merged(
  NOTHING,
  'rtt',
  {
    runs: [runOf('rtt', 'ours', [{ ms: 1100, cpuMs: 400 }], 100)],
    ratios: { noop_rtts: 13.04, backup_vs_floor: 2.5 },
  },
  measured,
)

test('the page shows each result next to its target', () => {
  const text = withResults(page, results)
  assert.match(text, /\| `backup_vs_floor` \| 2.5 \| ≤ 1.5 \| \*\*not met\*\* \|/)
  assert.match(text, /\| `noop_rtts` \| 13 \| ≤ 12 \| \*\*not met\*\* \| almost empty \|/)
  assert.match(text, /\| ours \| 100 ms \| 1\.10 s \| 1\.10 s – 1\.10 s \| 0\.40 s \| 1 \|/)
  assert.match(text, /Measured on 2026-01-02 at abc1234 on 2 cores\. The database was almost empty\./)
  assert.match(text, /!\[rtt\]\(plots\/rtt\.svg\)/)
})

test('each runbook has one row with both sizes', () => {
  const runs = ['all', 'status'].flatMap(name => [
    runOf('size', name, [{ ms: 2000, peakMb: 100 }], 1),
    runOf('size', name, [{ ms: 9000, peakMb: 150 }], 10),
  ])
  const text = withResults(page, merged(NOTHING, 'size', { runs, ratios: { size_time: 4.5 } }, measured))
  assert.equal(text.match(/^\| \w+ \| 2\.00 s \| 9\.00 s \| 4\.5 \| 100 MB, 150 MB \|$/gm)?.length, 2)
  assert.match(text, /\| `size_time` \| 4.5 \| ≤ 10 \| met \|/)
})

test('a page without its markers is an error', () => {
  assert.throws(() => withResults('# Performance', results), /lost the marker .*: targets/)
})

const widths = (svg: string) =>
  [...svg.matchAll(/<rect [^>]*width="(\d+)"[^>]*class="(c\d)"/g)].map(m => [m[1], m[2]])

test('bars are proportional to their times, and the runbooks are highlighted', () => {
  const svg = bars('Nothing to do', [
    { name: 'ours', ms: 1000, ours: true },
    { name: 'a <b> & c', ms: 19_000 },
  ])
  assert.deepEqual(widths(svg), [
    ['20', 'c0'],
    ['380', 'c1'],
  ])
  assert.match(svg, />1\.00 s</)
  assert.match(svg, />19\.0 s</)
  assert.match(svg, /a &#60;b&#62; &#38; c/)
})
