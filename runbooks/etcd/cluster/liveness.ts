import { hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { ListedMember } from './etcdctl-json.ts'
import { closedPeerUrls, unlistedMembers } from './member-list.ts'
import { reportsNoLeader } from './member-status.ts'
import { type ClusterState, type Member, quorum } from './state.ts'
import { commits } from './writes.ts'

// Whether a member of the member list runs, also if this run cannot read its host.

/**
 * `unknown`: a peer has a link to the member, but no peer can open a new connection. etcd keeps the link to a dead machine
 * for minutes, and a firewall can block only new connections. So each caller must choose the safe side.
 */
export type Liveness = 'alive' | 'dead' | 'unknown'

/** The IDs that are not `dead` for these members. It needs no member list. */
export const notDead = (witnesses: Member[]): string[] => [
  ...new Set(witnesses.flatMap(({ status }) => status?.links ?? [])),
]

/** If the metrics cannot be read, a commit also shows that the member has a leader. */
export const hasLeader = async (member: Member): Promise<boolean> => {
  const { status, isActive, cluster } = member
  if (!status) return isActive && !(await reportsNoLeader(member)) && commits(member)
  if (!status.isLearner) return true
  // A learner starts no election, so it reports its last leader for ever. It needs a peer that is not `dead`, and could lead.
  return notDead([member]).length > (await hostsWhere(reachable(cluster.members), reportsNoLeader)).length
}

/** As the members with a leader see it. */
export const livenessOf = async (
  { members, lists }: ClusterState,
  entry: ListedMember,
): Promise<Liveness> => {
  const witnesses = members.filter(({ status }) => status)
  const linked = notDead(witnesses)
  if (!linked.includes(entry.id)) {
    // Raft needs only one direction, and the metric then shows no link. So a commit can prove more members than are seen.
    const voters = lists[0]?.members.filter(({ isLearner }) => !isLearner) ?? []
    const seen = voters.filter(
      ({ id }) => linked.includes(id) || witnesses.some(one => one.status!.id === id),
    )
    const hasHidden = seen.length < quorum(voters.length) && (await hostsWhere(witnesses, commits)).length > 0
    return hasHidden ? 'unknown' : 'dead'
  }
  if (witnesses.some(({ status }) => status!.id === entry.id)) return 'alive'
  const closed = await onAll(witnesses, witness => closedPeerUrls(witness, [entry]))
  return closed.some(urls => urls.length < entry.peerUrls.length) ? 'alive' : 'unknown'
}

/** A member that does not vote blocks every join. `unknown` counts as no vote, so no step relies on that member. */
export const votes = async (state: ClusterState, entry: ListedMember): Promise<boolean> =>
  !entry.isLearner && entry.name !== '' && (await livenessOf(state, entry)) === 'alive'

/** The members that vote, although the inventory does not list them. */
export const unlistedVoters = async (state: ClusterState): Promise<ListedMember[]> => {
  const entries = unlistedMembers(state)
  const isVoting = await Promise.all(entries.map(entry => votes(state, entry)))
  return entries.filter((_, at) => isVoting[at])
}
