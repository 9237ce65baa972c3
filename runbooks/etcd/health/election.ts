import { refused } from '../../../lib/errors/problem.ts'
import { type Cluster, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { distinctVoters } from '../cluster/identity.ts'
import { linksWithoutLeader } from '../cluster/member-status.ts'
import { electionTimeout, hasQuorum, readQuorum } from '../cluster/quorum.ts'
import { type ClusterState, inspect, type Member, quorum } from '../cluster/state.ts'
import { isJoining } from '../cluster/unfinished-operation.ts'
import { failsToStart, lastDataFault } from './data.ts'

// Connected members can lack quorum. Their raft logs can conflict, or the cluster has more voting members than the inventory.

/** The members that vote, or that would vote after a start. */
export const possibleVoters = async ({ members }: ClusterState): Promise<Member[]> => {
  const intact = await hostsWhere(
    members,
    async member =>
      member.hasData &&
      member.hasWal &&
      !isJoining(member) &&
      !(await lastDataFault(member)) &&
      !(await failsToStart(member)),
  )
  return distinctVoters(intact)
}

/** A majority of the inventory has no quorum, although no member is left to start and no link is left to repair. */
export const lacksVotes = async (state: ClusterState): Promise<boolean> => {
  if (state.members.some(member => member.isBootstrapping) || (await hasQuorum(state))) return false
  const voters = await possibleVoters(state)
  if (voters.length < quorum(state.members.length)) return false
  // See `waitsForUnlistedPeer`.
  if (voters.length === 1 && !voters[0]!.status) return false
  const views = await onAll(voters, async voter => voter.status ?? linksWithoutLeader(voter))
  const areLinked = views.every(a => views.every(b => a && b && (a === b || a.links.includes(b.id))))
  if (!areLinked) return false
  // The metrics still show a link that drops packets.
  const { cutLinks } = await readQuorum(state)
  return !cutLinks.some(ends => ends.every(name => voters.some(voter => voter.name === name)))
}

/** An election looks like `lacksVotes`, so this waits for up to ten election timeouts. */
export const keepsLackingVotes = async (cluster: Cluster): Promise<boolean> => {
  const timeout = Math.max(...(await inspect(cluster)).members.map(electionTimeout))
  const noQuorum = async () =>
    (await lacksVotes(await inspect(cluster))) && refused('The members have no quorum')
  return (await waitFor(cluster, noQuorum, Math.ceil(10 * timeout))).length > 0
}
