import { failed, type Problem } from '../../../lib/errors/problem.ts'
import { type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'

/** Periods in seconds of the schedules that every systemd accepts (systemd.time(7), "Calendar events"). */
const PERIODS = new Map([
  ['minutely', 60],
  ['hourly', 3600],
  ['daily', 86_400],
  ['weekly', 604_800],
])

const analyzeSchedule = async (host: Host, schedule = host.cluster.backup.schedule) =>
  PERIODS.has(schedule) ? undefined : host.output(sh`analyze_calendar ${schedule}`)

/** A timer with an invalid schedule would stop the backups that run today. */
export const invalidSchedule = async (host: Host): Promise<Problem | undefined> => {
  const output = await analyzeSchedule(host)
  if (!output || output.includes('Normalized form')) return
  return failed(
    `backup.schedule: systemd on ${host.name} does not accept \`${host.cluster.backup.schedule}\``,
    {
      output: output.trim(),
      state: 'an existing timer keeps its schedule',
      next: 'use a form such as hourly, daily or *-*-* 02:30 (man systemd.time). Test it with systemd-analyze calendar',
    },
  )
}

/** Like `schedulePeriod`, on one host. */
export const periodOn = async (
  host: Host,
  schedule = host.cluster.backup.schedule,
): Promise<number | undefined> => {
  const output = (await analyzeSchedule(host, schedule)) ?? ''
  const lines = output.matchAll(/(?:Next elapse|#\d+): \w+ (\S+) (\S+) UTC/g)
  const times = [...lines].map(([, day, time]) => Date.parse(`${day}T${time}Z`) / 1000)
  const longestGap = times.slice(1).reduce((longest, time, at) => Math.max(longest, time - times[at]!), 0)
  return longestGap || PERIODS.get(schedule)
}

/**
 * The longest time between two scheduled backups, in seconds: a schedule can pause at night or at the weekend.
 * Undefined if the schedule does not repeat, or if no member can compute it.
 */
export const schedulePeriod = async (members: Host[]): Promise<number | undefined> =>
  (await onAll(reachable(members), member => periodOn(member))).find(Boolean)
