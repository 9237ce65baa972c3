import { TARGET_GB } from './large/figures.ts'

/** A ratio and its target. */
export type Target = {
  ratio: string
  means: string
  /** The lower or upper limit. An informational ratio has neither. */
  least?: number
  most?: number
  unit?: string
  /** Without it, the database is almost empty. */
  database?: string
}

const LARGE = `${TARGET_GB} GB`
const MANY_KEYS = '5 million keys'

/** The figures with a target, in display order. */
export const TARGETS: Target[] = [
  { ratio: 'noop_vs_ansible', means: 'nothing to do: times faster than careful Ansible', least: 25 },
  { ratio: 'noop_rtts', means: 'nothing to do: sequential round trips', most: 12 },
  { ratio: 'noop_vs_mitogen', means: 'nothing to do: times faster than Ansible with Mitogen', least: 1 },
  {
    ratio: 'fresh_vs_ansible',
    means: 'new cluster: times faster than the faster playbook without Mitogen',
    least: 3,
  },
  { ratio: 'fresh_vs_mitogen', means: 'new cluster: times faster than Ansible with Mitogen', least: 1 },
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
  {
    ratio: 'large_roll_gap_ms',
    means: 'rolling restart, cold page cache: longest gap for a client, worst run',
    most: 1000,
    unit: 'ms',
    database: LARGE,
  },
  {
    ratio: 'backup_vs_floor',
    means: 'backup, test restore and fetch: times slower than plain commands',
    most: 1.5,
    database: LARGE,
  },
  {
    ratio: 'restore_vs_floor',
    means: 'restore, up to the stop of the members: times slower than plain commands',
    most: 1.3,
    database: LARGE,
  },
  {
    ratio: 'scheduled_gap_ms',
    means: 'scheduled backup: longest gap for a client of that member, median run',
    most: 1000,
    unit: 'ms',
    database: LARGE,
  },
  {
    ratio: 'scheduled_failed_writes',
    means: 'scheduled backup: failed writes, worst run',
    most: 0,
    database: LARGE,
  },
  {
    ratio: 'scheduled_elections',
    means: 'scheduled backup: leader elections, worst run',
    most: 0,
    database: LARGE,
  },
  {
    ratio: 'scheduled_vs_floor',
    means: 'scheduled backup: times slower than plain commands',
    most: 1.5,
    database: LARGE,
  },
  {
    ratio: 'now_gap_ms',
    means: '08-backup --now: longest gap for a client of that member, median run',
    most: 1000,
    unit: 'ms',
    database: LARGE,
  },
  {
    ratio: 'now_failed_writes',
    means: '08-backup --now: failed writes, worst run',
    most: 0,
    database: LARGE,
  },
  {
    ratio: 'large_peak_mb',
    means: 'peak RSS of the largest process on the controller',
    most: 200,
    unit: 'MB',
    database: LARGE,
  },
  {
    ratio: 'keys_gap_ms',
    means: 'rolling restart, status, all.ts and --revision list: longest gap for a client',
    most: 1000,
    unit: 'ms',
    database: MANY_KEYS,
  },
  {
    ratio: 'keys_peak_mb',
    means: 'peak RSS of the largest process on the controller',
    most: 200,
    unit: 'MB',
    database: MANY_KEYS,
  },
  { ratio: 'clients_50', means: '50 clients: times as long as without clients, all.ts or status', most: 1.3 },
  { ratio: 'clients_500', means: '500 clients: times as long as without clients, all.ts or status', most: 4 },
  { ratio: 'clients_new', means: '50 new clients: times as long as nothing to do without clients', most: 6 },
  {
    ratio: 'deliver_30',
    means: 'new certificates for 30 clients with their own units: times as long as for one',
    most: 4,
  },
  { ratio: 'status_checks', means: 'status with 30 checks: times as long as without checks', most: 1.5 },
  { ratio: 'size_time', means: 'ten times the size: times as long, worst runbook', most: 10 },
  { ratio: 'size_memory', means: 'ten times the size: times as much memory, worst runbook', most: 10 },
]

/** The figures without a target, in display order. */
export const MEASUREMENTS: Target[] = [
  {
    ratio: 'roll_added_s',
    means: 'rolling restart: time for each member, besides the stop and start of etcd',
    unit: 's',
  },
  { ratio: 'noop_vs_floor', means: 'nothing to do: times slower than plain sh, without the start of zx' },
  { ratio: 'fresh_vs_careful', means: 'new cluster: times faster than careful Ansible' },
  { ratio: 'fresh_vs_floor', means: 'new cluster: times slower than plain sh without checks' },
  {
    ratio: 'diagnose_gap_ms',
    means: '21-diagnose: longest gap for a client, median run',
    unit: 'ms',
    database: LARGE,
  },
  {
    ratio: 'large_restart_gap_ms',
    means: 'plain restart of one member, cold page cache: longest gap for a client, worst run',
    unit: 'ms',
    database: LARGE,
  },
  { ratio: 'keys_usage_gap_ms', means: '--usage: longest gap for a client', unit: 'ms', database: MANY_KEYS },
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
