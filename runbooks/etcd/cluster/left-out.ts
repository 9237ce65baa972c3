import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { lastRestore, leftOutBy, markerOf } from './marker.ts'
import { listEntry } from './member-list.ts'
import { inspect } from './state.ts'

/** The members that the last restore has left out, unless a member list shows that they have joined since then. */
export async function leftOutMembers(cluster: Cluster): Promise<Host[]> {
  const { members } = await inspect(cluster)
  const outside = members.filter(member => !member.status && !listEntry(member))
  if (!outside.length) return []
  const markers = await onAll(reachable(members), member => markerOf(member) ?? lastRestore(member))
  return outside.filter(({ name }) => markers.flatMap(leftOutBy).includes(name))
}
