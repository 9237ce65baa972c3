import { type Problem, refused, warning } from '../../../../lib/errors/problem.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import type { Clock } from '../../../../lib/ssh/connection.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../../lib/steps/host.ts'
import { command } from '../../../../lib/util/quote.ts'
import { hostsOf } from '../../inventory/cluster.ts'

/** etcd warns if two members differ by more than 1 s (rafthttp's prober). */
const WARN_MS = 500
/** Half of the 5 minutes by which new certificates are backdated. */
export const REFUSE_MS = 150_000
const SET_CLOCK = 'timedatectl set-ntp true'
const UNITS = { days: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 }

/** `+12 ms`, `-3.0 s`, `+20 h`, `-242 days` */
export const formatOffset = (ms: number): string => {
  const [unit, size] = Object.entries(UNITS).find(([, size]) => Math.abs(ms) >= size) ?? ['ms', 1]
  const value = Math.abs(ms) / size
  return `${ms < 0 ? '-' : '+'}${value.toFixed(value < 10 && size > 1 ? 1 : 0)} ${unit}`
}

/** The part of the offset that network latency cannot explain. */
const skewOf = ({ offsetMs, uncertaintyMs }: Clock) => Math.abs(offsetMs) - uncertaintyMs

/** The host's clock differs from the local clock. If all hosts agree with each other, the local clock is wrong. */
export const clockSkew = async (host: Host): Promise<Problem | undefined> => {
  const clocks = await onAll(reachable(hostsOf(host.cluster)), other => other.clock())
  const own = await host.clock()
  if (skewOf(own) <= WARN_MS) return
  const offsets = clocks.map(({ offsetMs }) => offsetMs)
  const hostsAgree = clocks.length > 1 && Math.max(...offsets) - Math.min(...offsets) <= WARN_MS
  const isLocal = hostsAgree && clocks.every(clock => skewOf(clock) > WARN_MS)
  const problem = (isLocal ? clocks : [own]).some(clock => skewOf(clock) > REFUSE_MS) ? refused : warning
  if (isLocal)
    return problem(`This machine's clock differs by ${formatOffset(-offsets[0]!)} from all hosts`, {
      kind: 'local-clock',
      because: 'new certificates get their dates from this machine',
      next: ['synchronize the clock of this machine. On Linux, install chrony, or run:', command(SET_CLOCK)],
    })
  return problem(`its clock differs by ${formatOffset(own.offsetMs)} from this machine`, {
    kind: 'clock',
    because: 'members should agree within a second, and they reject certificates that are not valid yet',
    next: ['install chrony, or run:', onHost(host, SET_CLOCK)],
  })
}

/** This machine is so far ahead of all hosts that they would reject a new certificate. */
export const clockAhead = async (cluster: Cluster): Promise<Problem | undefined> => {
  const hosts = reachable(hostsOf(cluster))
  const clocks = await onAll(hosts, host => host.clock())
  if (hosts[0] && clocks.every(clock => clock.offsetMs < 0 && skewOf(clock) > REFUSE_MS))
    return clockSkew(hosts[0])
}
