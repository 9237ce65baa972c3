import { unlessInterrupted } from '../../../lib/errors/problem.ts'
import { type Cluster, oneOfEachMachine, reachable } from '../../../lib/steps/host.ts'
import { allNodes, hostsOf } from '../../etcd/inventory/cluster.ts'
import { type ClientLoad, clientConnections, measureClients } from './clients.ts'
import { type Link, type MemberLoad, measureLinks, measureMember, type Unread, writerOf } from './members.ts'
import { readOwners } from './owners.ts'
import { type PrefixLoad, readPrefixes } from './prefixes.ts'
import { type Connection, watchMachine } from './sample.ts'

export type Measurement = {
  seconds: number
  members: MemberLoad[]
  /** The members that are missing in `members`. */
  unread: Unread[]
  /** The load balancers whose clients are unknown. */
  unreadLoadBalancers: Unread[]
  links: Link[]
  clients: ClientLoad[]
  /** Whether `clients` has all traffic, so that a share of it means something. */
  hasAllClients: boolean
  prefixes?: PrefixLoad[]
}

/** The addresses from which several connections have closed. */
const withShortConnections = (connections: Connection[]) =>
  [
    ...Map.groupBy(
      connections.filter(one => one.isClosed),
      ({ peer }) => peer.address,
    ),
  ]
    .filter(([, closed]) => closed.length > 3)
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, 10)
    .map(([address]) => address)

/** Watches all machines of the cluster at the same time. Then it asks whose connections and keys it has seen. */
export async function measure(cluster: Cluster, seconds: number): Promise<Measurement> {
  const machines = oneOfEachMachine(hostsOf(cluster))
  const [samples, nodes] = await Promise.all([
    Promise.all(machines.map(host => watchMachine(host, seconds))),
    Promise.all(allNodes(cluster).map(spec => cluster.visit(spec))),
  ])
  const ofMembers = samples.filter(({ host }) => host.role === 'member')
  const results = ofMembers.map(measureMember)
  const members = results.filter(one => 'perSecond' in one)
  const connections = clientConnections(samples, members)
  const writer = writerOf(members)

  const answering = samples.flatMap(({ host, problem }) => (problem ? [] : host))
  const others = reachable(nodes).filter(node => !machines.some(({ machine }) => machine === node.machine))
  const [prefixes, owners] = await Promise.all([
    writer && readPrefixes(writer).catch(error => void unlessInterrupted(error)),
    readOwners(cluster, [...answering, ...others], withShortConnections(connections)),
  ])
  return {
    seconds,
    members,
    unread: results.filter(one => 'because' in one),
    unreadLoadBalancers: samples.flatMap(({ host, problem }) =>
      problem && host.role !== 'member' ? { host, because: problem.message } : [],
    ),
    links: measureLinks(ofMembers, seconds),
    clients: measureClients(samples, connections, owners, seconds),
    hasAllClients: samples.every(({ isComplete, problem }) => isComplete || problem),
    prefixes,
  }
}
