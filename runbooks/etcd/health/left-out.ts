import { type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { lastRestore, leftOutBy, markerOf } from '../cluster/marker.ts'
import { listEntry } from '../cluster/member-list.ts'
import { inspectMember } from '../cluster/state.ts'
import { refusesLogin } from './finding.ts'

/** The advice for machines that a restore has left out. Only a member list shows whether they have joined since then. */
export const mustStayOff = (names: string[], mayHaveJoined = false): string =>
  `${mayHaveJoined ? 'Unless 11-members has added it again, ' : ''}${names.join(', ')} must stay off, or the old cluster can come back. For a safe start, see “A machine that is off” in docs/restore.md.`

/** Replaces the advice to start an unreachable machine, if the last restore has left it out. */
export const ifLeftOut = async (host: Host): Promise<string | undefined> => {
  if (!host.unreachable || refusesLogin(host)) return
  const member = await inspectMember(host)
  const { members, lists } = member.cluster
  if (listEntry(member)) return
  const markers = await onAll(reachable(members), other => markerOf(other) ?? lastRestore(other))
  if (markers.flatMap(leftOutBy).includes(host.name)) return mustStayOff([host.name], !lists.length)
}
