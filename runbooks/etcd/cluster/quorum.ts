import { gather } from '../../../lib/steps/facts.ts'
import { hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { hasLeader, notDead } from './liveness.ts'
import { listEntry, peerEndpoint, probeTarget } from './member-list.ts'
import { linksWithoutLeader } from './member-status.ts'
import { type ClusterState, type Member, quorum, runsWithoutData, serving } from './state.ts'
import { commits, isStalled } from './writes.ts'

/** The names of two members that cannot exchange raft messages. */
export type CutLink = [string, string]

/** Which members can vote together. */
export type Quorum = {
  /** The number of voting members, including those that the inventory does not list. */
  voters: number
  /** Voting members that commit writes. */
  healthy: Member[]
  /** Voting members that report a leader, but commit nothing. */
  stalled: Member[]
  /** Voting members that report a leader, but do not answer etcdctl. */
  unread: Member[]
  cutLinks: CutLink[]
}

/** The election timeout in seconds that a member runs with. The inventory may already have another. */
export const electionTimeout = (member: Member): number =>
  (Number((member.unmanaged ?? member).settings?.['election-timeout']) || 1000) / 1000

/** Peers use the member list, which can differ from the inventory. */
export const peerTarget = (member: Member): string =>
  probeTarget(listEntry(member)?.peerUrls[0] ?? `http://${peerEndpoint(member)}`)

/** Opens new connections, because etcd's metrics still show a link long after it has started to drop packets. */
const blockedPeers = async (member: Member, members: Member[]): Promise<Member[]> => {
  const peers = members.filter(peer => peer !== member)
  const lines = linesOf(await member.output(sh`probe_ports ${peers.map(peerTarget)}`))
  const is = (peer: Member, result: string) => lines.includes(`${peerTarget(peer)} ${result}`)
  return peers.filter(peer => is(peer, 'filtered') || (peer.isActive && is(peer, 'refused')))
}

/** A split cluster also has only one list, while one of its parts elects a leader. */
const isInOnlyList = ({ cluster: { lists }, status }: Member): boolean =>
  lists.length === 1 && lists[0]!.members.some(({ id }) => id === status?.id)

/** A proxy or a bad certificate leaves the port open. Only etcd's metrics show such a fault. */
const lacksStream = (from: Member, to: Member): boolean =>
  [from, to].every(isInOnlyList) && !from.status!.links.includes(to.status!.id)

/** One direction is enough for raft: a member pulls a stream from its peer, and can also post messages to it. */
const cutLinksOf = async (state: ClusterState): Promise<CutLink[]> => {
  const members = reachable(state.members).filter(({ isFrozen }) => !isFrozen)
  const blocked = await onAll(members, member => blockedPeers(member, members))
  const fails = (from: Member, to: Member) =>
    blocked[members.indexOf(from)]!.includes(to) || lacksStream(from, to)
  return members.flatMap((a, at) =>
    members.slice(at + 1).flatMap((b): CutLink[] => (fails(a, b) && fails(b, a) ? [[a.name, b.name]] : [])),
  )
}

export const countVoters = ({ lists, members }: ClusterState): number =>
  (lists[0]?.members.filter(({ isLearner }) => !isLearner) ?? members).length

/**
 * Whether a majority commits a write. A reported leader does not prove that: disks can hang, and raft logs can conflict.
 * A member that cannot be asked counts if it has a leader or is not `dead`, so a failed read never allows a restore.
 * It starts etcdctl on each member. Ask it only after something else has shown a fault.
 */
export const hasQuorum = async (state: ClusterState): Promise<boolean> => {
  const stalled = await hostsWhere(serving(state), isStalled)
  if (!stalled.length)
    return serving(state).length > 0 || (await hostsWhere(state.members, hasLeader)).length > 0
  const needed = quorum(countVoters(state))
  // One commit proves a live majority. But if a majority is stalled, only a restore repairs the cluster.
  if ((await hostsWhere(serving(state), commits)).length) return countVoters(state) - stalled.length >= needed
  const read = await onAll(reachable(state.members), async one => one.status ?? linksWithoutLeader(one))
  const unread = notDead(serving(state)).filter(id => !read.some(one => one?.id === id))
  return serving(state).length - stalled.length + unread.length >= needed
}

/** Tests each member with a raft entry, and each link with a connection. */
export const readQuorum = async (state: ClusterState): Promise<Quorum> => {
  const { healthy, stalled, cutLinks } = await gather({
    healthy: hostsWhere(serving(state), commits),
    stalled: hostsWhere(serving(state), isStalled),
    cutLinks: cutLinksOf(state),
  })
  const unread = serving(state).filter(member => !healthy.includes(member) && !stalled.includes(member))
  return { voters: countVoters(state), healthy, stalled, unread, cutLinks }
}

/** The members that `name` has no link with. */
export const cutOffFrom = (name: string, { cutLinks }: Pick<Quorum, 'cutLinks'>): string[] =>
  cutLinks.flatMap(([a, b]) => (a === name ? b : b === name ? a : []))

type Topology = Pick<Quorum, 'voters' | 'cutLinks'>

/** Whether one of these members has links with enough of the others to be their leader (Raft paper, section 5.2). */
export const formQuorum = (members: { name: string }[], topology: Topology): boolean =>
  members.some(
    leader =>
      members.filter(({ name }) => !cutOffFrom(leader.name, topology).includes(name)).length >=
      quorum(topology.voters),
  )

/** The other members that commit writes, and have data to copy. */
export const healthyWithout = (hosts: { name: string }[], { healthy }: Quorum): Member[] =>
  healthy.filter(
    member => member.hasData && !runsWithoutData(member) && !hosts.some(({ name }) => name === member.name),
  )

/** Whether the other members have quorum. Both `11-members --replace` and each advice to run it ask this. */
export const canBeReplaced = (hosts: { name: string }[], found: Quorum): boolean =>
  formQuorum(healthyWithout(hosts, found), found)

/** How many of these members may fail in the worst case. It is -1 if they have no quorum now. */
export const failureTolerance = (members: { name: string }[], topology: Topology): number =>
  formQuorum(members, topology)
    ? 1 + Math.min(...members.map((_, at) => failureTolerance(members.toSpliced(at, 1), topology)))
    : -1
