import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  largeRatios,
  largeRuns,
  SCHEDULED,
  scheduledRatios,
  sizingTable,
  WORK,
} from '../../../bench/large/figures.ts'
import { disruption } from '../../../bench/large/writers.ts'
import { merged, NOTHING, runOf } from '../../../bench/results.ts'
import type { Operation } from '../../../reliability/checker/history.ts'

const run = (name: string, ms: number, gb = 2.5) => ({
  ...runOf('large', name, [{ ms, peakMb: ms / 100 }], gb),
  gapMs: ms / 10,
  failedWrites: 0,
})
const size = (gb: number) => ({
  gb,
  data: gb * 1e9,
  extraDisk: gb * 2e9,
  memory: (gb + 1) * 1e9,
  restoreMs: 5000 + gb * 30_000,
  outageMs: gb * 4000,
})

test('only the size of the targets gives ratios, and a restore counts up to the stop', () => {
  const small = Object.values(WORK).map(name => run(name, 50_000, 1))
  assert.deepEqual(largeRatios(small), {})
  const ms = {
    restart: 1000,
    roll: 2000,
    plainBackup: 4000,
    backup: 5000,
    plainRestore: 6000,
    preparation: 9000,
    restore: 12_000,
  }
  const large = Object.entries(ms).map(([work, ms]) => run(WORK[work as keyof typeof WORK], ms))
  assert.deepEqual(largeRatios([...small, ...large]), {
    large_roll_gap_ms: 200,
    large_restart_gap_ms: 100,
    backup_vs_floor: 1.25,
    restore_vs_floor: 1.5,
    large_peak_mb: 120,
  })
})

test('several rounds give the median time and the worst gap', () => {
  const round = (ms: number, gapMs: number, gb = 2.5) => ({ name: WORK.backup, gb, ms, gapMs })
  const runs = largeRuns([round(1, 1, 1), round(9, 20), round(4, 10), round(5, 70)])
  assert.deepEqual(
    runs.map(({ x, median, gapMs }) => [x, median, gapMs]),
    [
      [1, 1, 1],
      [2.5, 5, 70],
    ],
  )
})

test('the row for 8 GB is marked as extrapolated, and needs two measured sizes', () => {
  const lastRow = (...sizes: number[]) =>
    sizingTable({ ...NOTHING, sizing: sizes.map(size) })
      .split('\n')
      .at(-1)
  assert.equal(lastRow(1, 2), '| 8 GB, extrapolated | 8.0 GB | 16 GB | 9.0 GB | 245 s | 32 s |')
  assert.equal(lastRow(1), '| 1 GB | 1.0 GB | 2.0 GB | 2.0 GB | 35 s | 4 s |')
})

test('an extrapolated data directory is never smaller than its database', () => {
  const sizing = [{ ...size(1), data: 1.5e9 }, size(2)]
  assert.match(sizingTable({ ...NOTHING, sizing }), /extrapolated \| 8\.0 GB/)
})

test('measuring another part keeps the sizing', () => {
  const measured = { at: '', version: '1.0.0', commit: '', quick: false, cores: 2, seconds: 7 }
  const before = merged(NOTHING, 'large', { runs: [], ratios: {}, sizing: [size(1)] }, measured)
  assert.deepEqual(merged(before, 'noop', { runs: [], ratios: {} }, measured).sizing, [size(1)])
})

test('a working writer does not hide the gap of a stalled writer', () => {
  const put = (call: number, outcome = 'ok') => ({ kind: 'put', call, return: call, outcome }) as Operation
  const working = [put(5, 'fail'), put(30), put(50), put(70)]
  const stalled = [put(20), put(30, 'unknown'), put(80)]
  assert.deepEqual(disruption([working, stalled], { from: 10, to: 90 }), { gapMs: 60, failedWrites: 1 })
})

test('a scheduled backup has its median gap, but one failed write or election counts', () => {
  const quiet = { name: SCHEDULED.service, gb: 2.5, ms: 60, failedWrites: 0, elections: 0 }
  const samples = [
    { name: SCHEDULED.plain, gb: 2.5, ms: 50, gapMs: 2000, failedWrites: 7, elections: 5 },
    { ...quiet, gapMs: 4000, failedWrites: 2, elections: 1 },
    { ...quiet, gapMs: 300 },
    { ...quiet, gapMs: 500 },
    { ...quiet, name: SCHEDULED.now, gapMs: 700, failedWrites: 3 },
  ]
  assert.deepEqual(scheduledRatios(samples), {
    scheduled_gap_ms: 500,
    scheduled_failed_writes: 2,
    scheduled_elections: 1,
    scheduled_vs_floor: 1.2,
    now_gap_ms: 700,
    now_failed_writes: 3,
  })
  assert.deepEqual(scheduledRatios(samples.map(sample => ({ ...sample, gb: 1 }))), {})
})
