import { TARGET_GB } from './large/figures.ts'

/** A ratio and its target. */
export type Target = {
  ratio: string
  means: string
  /** The lower or upper limit. An informational ratio has neither. */
  least?: number
  most?: number
  unit?: string
  /** The database size. Without it, the database is almost empty. */
  gb?: number
}

/** The figures with a target, in display order. */
export const TARGETS: Target[] = [
  { ratio: 'noop_vs_ansible', means: 'nothing to do: times faster than careful Ansible', least: 15 },
  { ratio: 'noop_vs_mitogen', means: 'nothing to do: times faster than Ansible with Mitogen', least: 1 },
  {
    ratio: 'fresh_vs_ansible',
    means: 'new cluster: times faster than the faster playbook without Mitogen',
    least: 2.5,
  },
  {
    ratio: 'roll_gap_ms',
    means: 'rolling restart: longest gap for clients, median run',
    most: 250,
    unit: 'ms',
  },
  {
    ratio: 'roll_gap_worst_ms',
    means: 'rolling restart: longest gap for clients, worst run',
    most: 1000,
    unit: 'ms',
  },
  { ratio: 'roll_vs_restarts', means: 'rolling restart: total time divided by the restart times', most: 2 },
  {
    ratio: 'large_roll_gap_ms',
    means: 'rolling restart, cold page cache: longest gap for a client, worst run',
    most: 1000,
    unit: 'ms',
    gb: TARGET_GB,
  },
  {
    ratio: 'backup_vs_floor',
    means: 'backup, test restore and fetch: times slower than plain commands',
    most: 1.3,
    gb: TARGET_GB,
  },
  {
    ratio: 'restore_vs_floor',
    means: 'restore, up to the stop of the members: times slower than plain commands',
    most: 1.3,
    gb: TARGET_GB,
  },
  {
    ratio: 'large_peak_mb',
    means: 'peak RSS of the largest process on the controller',
    most: 200,
    unit: 'MB',
    gb: TARGET_GB,
  },
]

/** The figures without a target, in display order. */
export const MEASUREMENTS: Target[] = [
  { ratio: 'noop_cold_vs_ansible', means: 'like noop_vs_ansible, but only the runbooks log in again' },
  { ratio: 'noop_cold_vs_mitogen', means: 'like noop_vs_mitogen, but only the runbooks log in again' },
  { ratio: 'noop_vs_floor', means: 'nothing to do: times slower than plain sh, without the start of zx' },
  { ratio: 'noop_rtts', means: 'nothing to do: sequential round trips' },
  { ratio: 'fresh_cold_vs_ansible', means: 'like fresh_vs_ansible, but only the runbooks log in again' },
  { ratio: 'fresh_vs_careful', means: 'new cluster: times faster than careful Ansible' },
  { ratio: 'fresh_vs_floor', means: 'new cluster: times slower than plain sh without checks' },
  {
    ratio: 'large_restart_gap_ms',
    means: 'plain restart of one member, cold page cache: longest gap for a client, worst run',
    unit: 'ms',
    gb: TARGET_GB,
  },
  { ratio: 'scale_vs_ssh', means: 'wall time for each additional host, relative to plain ssh' },
  { ratio: 'scale_cpu_vs_ssh', means: 'CPU time for each additional host, relative to plain ssh' },
  {
    ratio: 'scale_peak_mb',
    means: 'peak memory of all processes on the controller, with the most hosts',
    unit: 'MB',
  },
  { ratio: 'startup_vs_empty', means: 'time for --help, relative to an empty zx script' },
]

/** Whether a value meets its target. Undefined without a limit. */
export const isMet = ({ least, most }: Target, value: number): boolean | undefined => {
  if (least !== undefined) return value >= least
  return most === undefined ? undefined : value <= most
}

/** `≥ 18`, `≤ 250 ms`, or nothing. Pure. */
export const aimOf = ({ least, most, unit }: Target): string => {
  const [sign, limit] = least === undefined ? ['≤', most] : ['≥', least]
  return limit === undefined ? '' : `${sign} ${limit}${unit ? ` ${unit}` : ''}`
}

/** `met` or `not met`, styled with `good` or `bad`. Empty without a limit. */
export const verdict = (
  target: Target,
  value: number,
  [good, bad]: readonly [(text: string) => string, (text: string) => string],
): string => {
  const met = isMet(target, value)
  if (met === undefined) return ''
  return met ? good('met') : bad('not met')
}
