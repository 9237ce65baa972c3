import { isIP } from 'node:net'
import { failed, type Problem, unlessInterrupted } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { linesAfter, linesOf } from '../../../lib/util/text.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'

// Watches one machine of the cluster, and returns how its counters have grown.

/** Bytes and TCP segments with data, as the server counts them. */
export type Traffic = { sent: number; received: number; segmentsOut: number; segmentsIn: number }
export type End = { address: string; port: number }
/** `rttMs` is from the kernel's smoothed round trip. */
export type Connection = Traffic & { local: End; peer: End; rttMs: number; isClosed: boolean }

/** By the names in sample.sh. A metric that etcd lacks is undefined. */
export type Counters = Partial<Record<string, number>>

export type MachineSample = {
  host: Host
  /** Why the machine could not be read. All other fields are then empty. */
  problem?: Problem
  addresses: string[]
  connections: Connection[]
  /** Whether `connections` also has all connections that have closed. */
  isComplete: boolean
  /** Of the member on this machine. */
  first: Counters
  last: Counters
}

/** Seconds for both samples. The metrics of a starved member are slow. */
const SAMPLES_TIMEOUT = 25

const NO_TRAFFIC: Traffic = { sent: 0, received: 0, segmentsOut: 0, segmentsIn: 0 }

export const addTraffic = (all: Traffic[], signs = all.map(() => 1)): Traffic => {
  const total = { ...NO_TRAFFIC }
  for (const [at, one] of all.entries())
    for (const key of Object.keys(total) as (keyof Traffic)[]) total[key] += signs[at]! * one[key]
  return total
}

/** `10.0.0.41:5000` or `[::ffff:10.0.0.41]:5000`, as ss prints it. */
export const parseEnd = (text = ''): End | undefined => {
  const [, address = '', port] =
    /^\[?(?:::ffff:)?([\da-f.:]{2,45})\]?(?:%[\w.-]{1,20})?:(\d{1,5})$/.exec(text) ?? []
  return isIP(address) ? { address, port: Number(port) } : undefined
}

export const keyOf = ({ address, port }: End): string => `${address} ${port}`

const isCount = (number: number) => Number.isFinite(number) && number >= 0

const countersIn = (lines: string[]): Counters => {
  const counters = new Map<string, number>()
  for (const [name = '', value] of lines.map(line => line.split(' ')))
    if (value && isCount(Number(value))) counters.set(name, (counters.get(name) ?? 0) + Number(value))
  return Object.fromEntries(counters)
}

const connectionsIn = (lines: string[], isClosed = false): Connection[] =>
  lines.flatMap(line => {
    const words = line.split(' ')
    const [local, peer] = words.slice(0, 2).map(parseEnd)
    const numbers = words.slice(2).map(Number)
    if (!local || !peer || numbers.length !== 5 || !numbers.every(isCount)) return []
    const [sent, received, segmentsOut, segmentsIn, rttMs] = numbers as [
      number,
      number,
      number,
      number,
      number,
    ]
    return { local, peer, sent, received, segmentsOut, segmentsIn, rttMs, isClosed }
  })

/**
 * The round trip without the share of the time before the first sample. Each segment keeps 7/8 of the smoothed value
 * (RFC 6298). So a quiet link would still look slow half a minute after it has recovered.
 */
const recentRtt = (first: number, last: number, segments: number): number => {
  if (last >= first || segments <= 0) return last
  const kept = (7 / 8) ** segments
  return Math.max(0.001, (last - first * kept) / (1 - kept))
}

/** Reads the output of `watch_load`. */
export function parseSample(host: Host, text: string): MachineSample {
  const ends = ({ local, peer }: Connection) => `${keyOf(local)} ${keyOf(peer)}`
  const earlier = new Map(connectionsIn(linesAfter(text, 'first-socket ')).map(one => [ends(one), one]))
  const sinceFirst = (connection: Connection) => {
    const before = earlier.get(ends(connection))
    // A later connection can have the same ports.
    earlier.delete(ends(connection))
    if (!before || before.received > connection.received || before.sent > connection.sent) return connection
    const traffic = addTraffic([connection, before], [1, -1])
    return {
      ...connection,
      ...traffic,
      rttMs: recentRtt(before.rttMs, connection.rttMs, traffic.segmentsOut),
    }
  }
  return {
    host,
    addresses: linesAfter(text, 'address ').filter(isIP),
    connections: [
      ...connectionsIn(linesAfter(text, 'closed-socket '), true),
      ...connectionsIn(linesAfter(text, 'last-socket ')),
    ].map(sinceFirst),
    isComplete: !linesOf(text).includes('incomplete'),
    first: countersIn(linesAfter(text, 'first ')),
    last: countersIn(linesAfter(text, 'last ')),
  }
}

export const hasRole = ({ cluster, machine }: Host, role: Host['role']): boolean =>
  hostsOf(cluster).some(host => host.machine === machine && host.role === role)

/** Takes two samples, `seconds` apart. A member and a load balancer can share the machine. */
export async function watchMachine(host: Host, seconds: number): Promise<MachineSample> {
  const { etcd, haproxy } = host.cluster
  const isMember = hasRole(host, 'member')
  const filter = [
    isMember ? [`sport = :${etcd.clientPort}`, `sport = :${etcd.peerPort}`, `dport = :${etcd.peerPort}`] : [],
    hasRole(host, 'loadBalancer') ? `sport = :${haproxy.port}` : [],
  ].flat()
  try {
    // Only a query notices a lost connection, so that --watch logs in again.
    await host.clock()
    const { stdout } = await host.$({ timeout: seconds + SAMPLES_TIMEOUT })`
      watch_load ${seconds} ${`( ${filter.join(' or ')} )`} ${isMember ? etcd.metricsPort : []}`
    return parseSample(host, stdout)
  } catch (error) {
    const { message, details } = unlessInterrupted(error)
    const problem = failed(message, { because: details.output ?? details.because })
    return { ...parseSample(host, 'incomplete'), problem }
  }
}
