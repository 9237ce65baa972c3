import { runbookCommand } from '../../../lib/errors/advice.ts'
import type { Finding } from '../../../lib/output/events.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { fail, warn } from '../../etcd/health/finding.ts'
import type { Measurement } from './measure.ts'
import { type Link, type MemberLoad, type Unread, writerOf } from './members.ts'

// Judges the disks, the CPUs and the links. docs/runbooks/21-diagnose.md has the limits.

/** `value` is above `limit`. The message has the unit of both. */
export type Cause = Finding & {
  kind: 'disk' | 'cpu' | 'network' | 'writes' | 'reads' | 'watches' | 'logins'
  value: number
  limit: number
  member?: string
  /** The other end of a link. */
  peer?: string
  /** Its name in the inventory, or else its address. */
  client?: string
}

/** Milliseconds. */
const LIMITS = { fsync: 25, commit: 250, cpuWait: 2, roundTrip: 50 }
/** A thread waits for a CPU several times during one fsync, and etcd counts that time too. */
const WAITS_PER_FSYNC = 15

export const ms = (value: number): string => `${value < 10 ? value.toFixed(1) : Math.round(value)} ms`

export const worstFirst = (causes: Cause[]): Cause[] =>
  causes.toSorted((a, b) => b.value / b.limit - a.value / a.limit)

function slowDisk({ host, fsyncMs = 0, commitMs = 0, cpuWaitMs = 0 }: MemberLoad): Cause[] {
  const { dataBase, walBase = dataBase } = host.cluster.etcd
  const ofCpu = cpuWaitMs > LIMITS.cpuWait ? WAITS_PER_FSYNC * cpuWaitMs : 0
  const slow = [
    { what: 'an fsync', value: fsyncMs, limit: LIMITS.fsync, path: walBase },
    { what: 'a commit', value: commitMs, limit: LIMITS.commit, path: dataBase },
  ].find(({ value, limit }) => value - ofCpu > limit)
  if (!slow) return []
  const { what, value, limit, path } = slow
  const message = `The disk of ${host.name} is slow: ${what} takes ${ms(value)}. The limit is ${limit} ms`
  const next = `stop other work on the disk of ${path}, or give etcd its own SSD: see “A shared disk” in docs/sizing.md`
  return [{ level: 'fail', kind: 'disk', member: host.name, value, limit, message, next }]
}

function starvedCpu({ host, cpuWaitMs: value = 0 }: MemberLoad | Unread): Cause[] {
  const limit = LIMITS.cpuWait
  if (value <= limit) return []
  const message = `${host.name} lacks CPU time: etcd waits ${ms(value)} for each turn. The limit is ${limit} ms`
  const next = [
    `stop other work on ${host.name}, or give it more CPUs. To see its busiest units:`,
    onHost(host, 'systemd-cgtop --order=cpu --batch --iterations=2'),
  ]
  return [{ level: 'fail', kind: 'cpu', member: host.name, value, limit, message, next }]
}

/** A longer heartbeat-interval shows that the members are meant to be far apart. */
const roundTripLimit = ({ cluster }: Host) => {
  const heartbeat = Number(cluster.etcd.config['heartbeat-interval'] ?? 100)
  return heartbeat > 100 ? 1.5 * heartbeat : LIMITS.roundTrip
}

/** The member with more slow links is named first. */
function slowLinks(links: Link[]): Cause[] {
  const slow = links.filter(({ ends, rttMs }) => rttMs > roundTripLimit(ends[0]))
  const slowLinksOf = (host: Host) => slow.filter(({ ends }) => ends.includes(host)).length
  return slow.map(({ ends, rttMs: value }) => {
    const [member, peer] = ends.toSorted((a, b) => slowLinksOf(b) - slowLinksOf(a)) as Link['ends']
    const limit = roundTripLimit(member)
    const message = `The link between ${member.name} and ${peer.name} is slow: a round trip takes ${ms(value)}. The limit is ${limit} ms`
    const next =
      'look for other traffic and for lost packets on that link. If the members are far apart, see docs/sites.md'
    return {
      level: 'fail',
      kind: 'network',
      member: member.name,
      peer: peer.name,
      value,
      limit,
      message,
      next,
    }
  })
}

export const faultsIn = ({ members, unread, links }: Measurement): Cause[] =>
  worstFirst([
    ...members.flatMap(slowDisk),
    ...[...members, ...unread].flatMap(starvedCpu),
    ...slowLinks(links),
  ])

/** What keeps the figures from showing a cause. A member that does no work has no slow fsync. */
export function obstaclesIn({ members, unread, unreadLoadBalancers, seconds }: Measurement): Finding[] {
  const status = runbookCommand('status')
  const proposals = (writerOf(members)?.perSecond.proposals ?? 0) * seconds
  const idle = members.flatMap(({ host: { name }, hasLeader, perSecond }) => {
    if (!hasLeader) return { ...fail('no-leader', `${name} has no leader`, status), host: name }
    // The samples of two members are not taken at the same moment.
    if (perSecond.proposals > 0 || proposals < 10) return []
    const message = `${name} has committed none of the last ${Math.round(proposals)} writes`
    return { ...fail('stalled', message, status), host: name }
  })
  return [
    ...unread.map(({ host: { name }, because }) => ({
      ...fail('not-measured', `${name} was not measured: ${because}`, status),
      host: name,
    })),
    ...idle,
    ...unreadLoadBalancers.map(({ host: { name }, because }) => ({
      ...warn('not-measured', `The clients behind ${name} were not measured: ${because}`, status),
      host: name,
    })),
  ]
}
