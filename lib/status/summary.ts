import { listEntry, unlistedMembers } from '../cluster/member-list.ts'
import { type ClusterState, quorum } from '../cluster/state.ts'
import { count, listed, names } from '../util/text.ts'
import { disconnectedPeers, isServing } from './members.ts'
import type { ClusterReading } from './read.ts'

const isConnected = ({ members }: ClusterState, id = ''): boolean =>
  members.some(({ status }) => status?.links.includes(id))

/** How many members serve, and how many may fail (etcd FAQ, "What is failure tolerance?"). */
const failureTolerance = ({ state, members, alarms }: ClusterReading): string => {
  if (!members.length) return 'No member is reachable from here, so the state of the cluster is unknown'
  const { size } = new Set(members.flatMap(({ status }) => status?.clusterId ?? []))
  if (size > 1) return `The members form ${size} different clusters, so clients may see different keys`
  const voters = state.lists[0]?.members.filter(({ isLearner }) => !isLearner).length ?? state.members.length
  const unlisted = unlistedMembers(state).filter(
    ({ id, isLearner }) =>
      !isLearner && isConnected(state, id) && !members.some(({ status }) => status?.memberId === id),
  )
  const serving = members.filter(isServing).length + unlisted.length
  const unknown = members.filter(({ role, healthy }) => role === 'unknown' && healthy === undefined).length
  const needed = quorum(voters)
  const serve = `${serving} of ${voters} members serve${serving === 1 ? 's' : ''}`

  if (unknown) return `${serving ? `${serve}. ` : ''}${count(unknown, 'running member')} cannot be queried`
  if (!serving) return `No member serves. Quorum needs ${needed} of ${voters}`
  if (serving < needed) return `Only ${serve}. Quorum needs ${needed}, so the cluster accepts no writes`
  if (alarms.length)
    return `${serve} reads. The alarm ${listed([...new Set(alarms.map(({ type }) => type))])} stops writes`
  if (voters === 1) return `${serve}. If it fails, writes stop`
  if (serving === needed) return `${serve}. One more failure stops writes`
  if (members.some(member => disconnectedPeers(member, members).length))
    return `${serve}, but some are not connected to each other. One failure may stop writes`
  return `${serve}. The cluster tolerates ${count(serving - needed, 'failure')}`
}

/** The last line of a status. */
export const summarize = (cluster: ClusterReading): string => {
  const { state, loadBalancers } = cluster
  const sentences = [failureTolerance(cluster)]
  const [holder, second] = loadBalancers.filter(({ holdsVirtualIp }) => holdsVirtualIp)
  if (holder && !second) sentences.push(`The virtual IP ${holder.virtualIp} is on ${holder.name}`)
  const unseen = names(
    state.members.filter(host => host.unreachable && isConnected(state, listEntry(host)?.id)),
  )
  if (unseen) sentences.push(`Not counted: ${unseen} (unreachable over ssh, but connected to peers)`)
  return sentences.join('. ')
}
