import { PARTS, type PartName } from './options.ts'
import { median, rounded } from './statistics.ts'

/** One measurement. */
export type Sample = {
  /** The duration, in ms. */
  ms: number
  /** The CPU time of the local process tree, in ms. */
  cpuMs?: number
  /** The peak memory, in MB. */
  peakMb?: number
}

/** All samples of one tool. `x` is the round-trip time in ms, the number of hosts, or the database size in GB. */
export type Run = {
  part: PartName
  name: string
  x?: number
  median: number
  min: number
  max: number
  cpuMs?: number
  peakMb?: number
  /** The longest time that a writer waited for an acknowledged write. */
  gapMs?: number
  failedWrites?: number
  /** ms, in the order they were measured. */
  samples: number[]
}

/** What one member needs for a database of `gb` GB. Disk space and memory are in bytes. */
export type Sizing = {
  gb: number
  data: number
  extraDisk: number
  memory: number
  restoreMs: number
  outageMs: number
}

/** When, where from and how thoroughly a part was measured (UTC, ISO 8601). */
type Measured = {
  at: string
  version: string
  commit: string
  quick: boolean
  cores: number
  seconds: number
  /** Which of the ratios come from it. */
  ratios: string[]
}

/** What `test/bench/results.json` holds. */
export type Results = {
  ratios: Record<string, number>
  runs: Run[]
  measured: Partial<Record<PartName, Measured>>
  /** For each tool, how its new cluster differs from that of the runbooks. */
  differs: Record<string, string[]>
  sizing?: Sizing[]
}

/** The result of a part. */
export type PartResult = Pick<Results, 'runs' | 'ratios' | 'sizing'> & { differs?: Results['differs'] }

/** Sums samples up. Pure. */
export const runOf = (part: PartName, name: string, samples: Sample[], x?: number): Run => {
  const times = samples.map(({ ms }) => Math.round(ms * 10) / 10)
  const most = (values: (number | undefined)[]) =>
    values.some(value => value !== undefined) ? Math.max(...values.map(value => value ?? 0)) : undefined
  const cpu = samples.flatMap(({ cpuMs }) => (cpuMs === undefined ? [] : [cpuMs]))
  const peakMb = most(samples.map(sample => sample.peakMb))
  return {
    part,
    name,
    ...(x === undefined ? {} : { x }),
    median: median(times),
    min: Math.min(...times),
    max: Math.max(...times),
    ...(cpu.length ? { cpuMs: median(cpu) } : {}),
    ...(peakMb === undefined ? {} : { peakMb }),
    samples: times,
  }
}

/** The median of one tool, in ms. @throws Error if it was not measured */
export const medianOf = (runs: readonly Run[], name: string): number => {
  const run = runs.find(run => run.name === name)
  if (!run) throw new Error(`${name} was not measured`)
  return run.median
}

/** Replaces the results of one part. */
export const merged = (
  before: Results,
  part: PartName,
  { runs, ratios, differs, sizing }: PartResult,
  measured: Omit<Measured, 'ratios'>,
): Results => {
  const gone = before.measured[part]?.ratios ?? []
  const others = Object.entries(before.ratios).filter(([key]) => !gone.includes(key))
  const own = Object.entries(ratios).map(([key, value]): [string, number] => [key, rounded(value)])
  return {
    ratios: Object.fromEntries([...others, ...own]),
    runs: PARTS.flatMap(each => (each === part ? runs : before.runs.filter(run => run.part === each))),
    measured: { ...before.measured, [part]: { ...measured, ratios: Object.keys(ratios) } },
    differs: differs ?? before.differs,
    sizing: sizing ?? before.sizing,
  }
}

export const NOTHING: Results = { ratios: {}, runs: [], measured: {}, differs: {} }
