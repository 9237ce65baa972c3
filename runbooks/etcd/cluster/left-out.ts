import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { lastRestore, leftOutBy, markerOf } from './marker.ts'
import { listEntry } from './member-list.ts'
import { inspect } from './state.ts'

/** The members that the last restore has left out, unless a member list shows that they have joined since then. */
export async function leftOutMembers(cluster: Cluster): Promise<Host[]> {
  const [{ members }, records] = await Promise.all([
    inspect(cluster),
    onAll(reachable(cluster.members), lastRestore),
  ])
  const leftOut = reachable(members).flatMap((member, at) => leftOutBy(markerOf(member) ?? records[at]))
  return members.filter(member => leftOut.includes(member.name) && !member.status && !listEntry(member))
}
