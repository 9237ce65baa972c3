import type { Host } from '../../../lib/steps/host.ts'
import type { Connection, MachineSample } from './sample.ts'

// Turns the samples into figures for each member and each link. A figure that was not measured is undefined.

const RATES = [
  ...['proposals', 'revision', 'putBytes', 'changedKeys', 'requests', 'reads', 'logins'],
  ...['watchers', 'events', 'sent', 'received', 'snapshotChunks'],
] as const
export type Rate = (typeof RATES)[number]

export type MemberLoad = {
  host: Host
  isLeader: boolean
  hasLeader: boolean
  seconds: number
  /** Means. An idle member makes no fsync. */
  fsyncMs?: number
  commitMs?: number
  cpuWaitMs?: number
  watchers: number
  revision: number
  /** How much each counter has grown in a second. */
  perSecond: Record<Rate, number>
}

/** The kernel also reports the CPU wait of a member that is too starved to answer. */
export type Unread = { host: Host; because: string; cpuWaitMs?: number }
export type Link = { ends: [Host, Host]; rttMs: number }

/** etcd sends a snapshot in messages of this size (snapshotSendBufferSize). */
const SNAPSHOT_CHUNK = 32 * 1024

/** Bytes per second. A backup is not a load of reads. */
export const snapshotRate = ({ perSecond }: MemberLoad): number => perSecond.snapshotChunks * SNAPSHOT_CHUNK

const whyUnread = ({ problem, first, last }: MachineSample) => {
  if (problem) return [problem.message, problem.details.because].filter(Boolean).join(': ')
  if (!last.pid) return 'etcd does not run'
  if (first.pid !== last.pid) return 'etcd has restarted meanwhile'
  const hasMetrics = [first, last].every(({ proposals }) => proposals !== undefined)
  if (!hasMetrics || !(last.uptime! > first.uptime!)) return 'etcd runs, but its metrics do not answer'
}

export function measureMember(sample: MachineSample): MemberLoad | Unread {
  const { host, first, last } = sample
  const because = whyUnread(sample)
  const seconds = last.uptime! - first.uptime!
  const growth = (name: string) => (last[name] ?? 0) - (first[name] ?? 0)
  const mean = (sum: string, count: string, factor: number) =>
    growth(count) > 0 && growth(sum) >= 0 ? (factor * growth(sum)) / growth(count) : undefined
  const cpuWaitMs = first.pid === last.pid ? mean('cpuWait', 'cpuTurns', 1e-6) : undefined
  if (because) return { host, because, cpuWaitMs }
  return {
    host,
    isLeader: last.isLeader === 1,
    hasLeader: last.hasLeader === 1,
    seconds,
    fsyncMs: mean('fsyncSeconds', 'fsyncs', 1000),
    commitMs: mean('commitSeconds', 'commits', 1000),
    cpuWaitMs,
    watchers: last.watchers ?? 0,
    revision: last.revision ?? 0,
    perSecond: Object.fromEntries(RATES.map(name => [name, growth(name) / seconds])) as Record<Rate, number>,
  }
}

/**
 * The lowest round trip of the busy connections between each two members. A delayed ACK only raises that of a connection,
 * and an idle connection still has an old one. Each stream of raft sends a heartbeat every 1.7 s.
 */
export function measureLinks(samples: MachineSample[], seconds: number): Link[] {
  const towards = ({ host, connections }: MachineSample, other: MachineSample): Connection[] =>
    connections.filter(
      ({ local, peer, segmentsOut, rttMs }) =>
        [local.port, peer.port].includes(host.cluster.etcd.peerPort) &&
        [other.host.address, ...other.addresses].includes(peer.address) &&
        peer.address !== local.address &&
        segmentsOut >= seconds / 3 &&
        rttMs > 0,
    )
  return samples.flatMap((one, at) =>
    samples.slice(at + 1).flatMap(other => {
      const times = [...towards(one, other), ...towards(other, one)].map(({ rttMs }) => rttMs)
      if (!times.length) return []
      return { ends: [one.host, other.host], rttMs: times.reduce((a, b) => Math.min(a, b)) } satisfies Link
    }),
  )
}

/** Every member commits every write. A member that catches up commits more, so the leader counts. */
export const writerOf = (members: MemberLoad[]): MemberLoad | undefined =>
  members.find(({ isLeader }) => isLeader) ??
  members.toSorted((a, b) => b.perSecond.proposals - a.perSecond.proposals)[0]
