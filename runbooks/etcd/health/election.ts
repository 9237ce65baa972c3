import { refused } from '../../../lib/errors/problem.ts'
import { type Cluster, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { linksWithoutLeader } from '../cluster/member-status.ts'
import { electionTimeout, readQuorum } from '../cluster/quorum.ts'
import { type ClusterState, inspect, type Member, quorum, serving } from '../cluster/state.ts'
import { isJoining } from '../cluster/unfinished-operation.ts'
import { failsToStart, lastDataFault } from './data.ts'

// The cluster can have more voting members than the inventory. Without a leader, etcd does not list them.

/** The members that vote, or that would vote after a start. */
export const possibleVoters = ({ members }: ClusterState): Promise<Member[]> =>
  hostsWhere(
    members,
    async member =>
      member.hasData &&
      member.hasWal &&
      !isJoining(member) &&
      !(await lastDataFault(member)) &&
      !(await failsToStart(member)),
  )

/** A majority of the inventory has no leader, although no member is left to start and no link is left to repair. */
export const lacksVotes = async (state: ClusterState): Promise<boolean> => {
  if (serving(state).length || state.members.some(member => member.isBootstrapping)) return false
  const voters = await possibleVoters(state)
  // For a single member, see `waitsForUnlistedPeer`.
  if (voters.length < Math.max(2, quorum(state.members.length))) return false
  const views = await onAll(voters, linksWithoutLeader)
  const areLinked = views.every(a => views.every(b => a && b && (a === b || a.links.includes(b.id))))
  if (!areLinked) return false
  // The metrics still show a link that drops packets.
  const { cutLinks } = await readQuorum(state)
  return !cutLinks.some(ends => ends.every(name => voters.some(voter => voter.name === name)))
}

/** An election looks like `lacksVotes`, so this waits for up to ten election timeouts. */
export const keepsLackingVotes = async (cluster: Cluster): Promise<boolean> => {
  const timeout = Math.max(...(await inspect(cluster)).members.map(electionTimeout))
  const noLeader = async () =>
    (await lacksVotes(await inspect(cluster))) && refused('The members have not elected a leader')
  return (await waitFor(cluster, noLeader, Math.ceil(10 * timeout))).length > 0
}
