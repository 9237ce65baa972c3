import { bytes } from '../../../lib/util/text.ts'
import { markdownTable } from '../../docs/markdown.ts'
import { medianOf, type Results, type Run, runOf, type Sample, type Sizing } from '../results.ts'
import { median, slope } from '../statistics.ts'
import { formatDuration } from '../svg.ts'

/** The names of the runs. */
export const WORK = {
  restart: 'plain restart of one member',
  roll: 'rolling restart',
  plainBackup: 'plain backup',
  backup: 'backup',
  replacement: 'replacement',
  defragmentation: 'defragmentation',
  plainRestore: 'plain restore, up to the stop',
  preparation: 'restore, up to the stop',
  restore: 'restore',
}

/** The database size that the targets apply to. */
export const TARGET_GB = 2.5
/** The largest size that etcd suggests (etcd docs, "System limits"). */
const LIMIT_GB = 8

/** One measurement, with what the writers noticed. */
export type LargeSample = Sample & { name: string; gb: number; gapMs?: number; failedWrites?: number }

/** One run for each work and size. The time is the median of its rounds, and the other figures are the worst. */
export const largeRuns = (samples: LargeSample[], part: Run['part'] = 'large'): Run[] =>
  samples.flatMap(sample => {
    const rounds = samples.filter(({ name, gb }) => name === sample.name && gb === sample.gb)
    const worst = (key: 'gapMs' | 'failedWrites') =>
      sample[key] === undefined ? undefined : Math.max(...rounds.map(round => round[key]!))
    const run = runOf(part, sample.name, rounds, sample.gb)
    return rounds[0] === sample ? { ...run, gapMs: worst('gapMs'), failedWrites: worst('failedWrites') } : []
  })

/** The figures that have targets. Empty unless TARGET_GB was measured. */
export const largeRatios = (all: Run[]): Record<string, number> => {
  const runs = all.filter(({ x }) => x === TARGET_GB)
  if (!runs.length) return {}
  const gapOf = (name: string) => runs.find(run => run.name === name)!.gapMs!
  return {
    large_roll_gap_ms: gapOf(WORK.roll),
    large_restart_gap_ms: gapOf(WORK.restart),
    backup_vs_floor: medianOf(runs, WORK.backup) / medianOf(runs, WORK.plainBackup),
    restore_vs_floor: medianOf(runs, WORK.preparation) / medianOf(runs, WORK.plainRestore),
    large_peak_mb: Math.max(...runs.map(({ peakMb = 0 }) => peakMb)),
  }
}

/** The names of the runs of the part `scheduled`. */
export const SCHEDULED = { plain: 'plain commands', service: 'scheduled backup', now: '08-backup --now' }

export type ScheduledSample = LargeSample & { gapMs: number; failedWrites: number; elections: number }

/** The figures of the scheduled backup, and of `08-backup --now`. Empty unless TARGET_GB was measured. */
export const scheduledRatios = (all: ScheduledSample[]): Record<string, number> => {
  const samples = all.filter(({ gb }) => gb === TARGET_GB)
  if (!samples.length) return {}
  const values = (key: 'ms' | 'gapMs' | 'failedWrites' | 'elections', name = SCHEDULED.service) =>
    samples.filter(sample => sample.name === name).map(sample => sample[key])
  return {
    scheduled_gap_ms: median(values('gapMs')),
    scheduled_failed_writes: Math.max(...values('failedWrites')),
    scheduled_elections: Math.max(...values('elections')),
    scheduled_vs_floor: median(values('ms')) / median(values('ms', SCHEDULED.plain)),
    now_gap_ms: median(values('gapMs', SCHEDULED.now)),
    now_failed_writes: Math.max(...values('failedWrites', SCHEDULED.now)),
  }
}

/** One row for each run, grouped by the work. */
export const largeTable = (runs: Run[]): string =>
  markdownTable(
    ['', 'database', 'time', 'min – max', 'longest gap', 'failed writes', 'controller peak RSS'],
    [...new Set([...Object.values(WORK), ...runs.map(({ name }) => name)])]
      .flatMap(name => runs.filter(run => run.name === name))
      .map(({ name, x, median, min, max, samples, gapMs, failedWrites, peakMb }) => [
        name,
        `${x} GB`,
        formatDuration(median),
        samples.length > 1 ? `${formatDuration(min)} – ${formatDuration(max)}` : 'one run',
        gapMs === undefined ? '' : formatDuration(gapMs),
        String(failedWrites ?? ''),
        peakMb === undefined ? '' : `${peakMb} MB`,
      ]),
  )

/** One row for each size. Two or more sizes are extrapolated from the largest, with the slope of least squares. */
export const sizingTable = ({ sizing = [] }: Results): string => {
  const largest = sizing.at(-1)
  if (!largest) return 'Not measured yet.'
  const seconds = (ms: number) => `${Math.round(ms / 1000)} s`
  const row = (label: string, value: (key: keyof Sizing) => number) => [
    label,
    bytes(value('data')),
    bytes(value('extraDisk')),
    bytes(value('memory')),
    seconds(value('restoreMs')),
    seconds(value('outageMs')),
  ]
  // The write-ahead log varies, which can flatten the slope of the data directory.
  const perGb = (key: keyof Sizing) =>
    Math.max(key === 'data' ? 1e9 : 0, slope(sizing.map(size => [size.gb, size[key]])))
  const extrapolated = (key: keyof Sizing) => largest[key] + (LIMIT_GB - largest.gb) * perGb(key)
  const rows = sizing.map(size => row(`${size.gb} GB`, key => size[key]))
  if (sizing.length > 1 && largest.gb < LIMIT_GB) rows.push(row(`${LIMIT_GB} GB, extrapolated`, extrapolated))
  return markdownTable(
    ['database', 'data directory', 'extra disk space', 'memory', 'restore time', 'outage in a restore'],
    rows,
  )
}
