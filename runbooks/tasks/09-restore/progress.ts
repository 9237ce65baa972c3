import { isDeepStrictEqual } from 'node:util'
import { refused } from '../../../lib/errors/problem.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { names } from '../../../lib/util/text.ts'
import { lastRestore, type Marker, markerOf, type NewCluster } from '../../etcd/cluster/marker.ts'
import { inspect, inspectMember, type Member } from '../../etcd/cluster/state.ts'
import { isEmpty } from '../../etcd/health/recovery.ts'
import { dataDirectory } from '../../etcd/inventory/paths.ts'
import { includedMembers, type RestoreRun } from './options.ts'
import { preparedOn, snapshotCopy, staging } from './staging.ts'

// The members record how far a restore is, so any operator can resume it.

export type RestoreMarker = Marker & { newCluster: NewCluster }

/** Undefined for the marker of a join, which the restore overwrites. */
export const restoreMarkerOf = (member: Member): RestoreMarker | undefined => {
  const marker = markerOf(member)
  return marker?.newCluster && { ...marker, newCluster: marker.newCluster }
}

/** Whether --set-up installs etcd on this member. A member is also empty between the two renames of an interrupted restore. */
export const needsSetUp = (member: Member): boolean => isEmpty(member) && !restoreMarkerOf(member)

/** “By hand” in docs/restore-rare.md gives the marker file this name. */
const gaveUpByHand = (host: Host, { timestamp }: Marker) =>
  host.file(`${dataDirectory(host.cluster, host)}.given-up-${timestamp}.marker`)

/** The marker of an unfinished restore. A decision to give up wins. @throws Problem exit 5 if members disagree */
export const interruptedRestore = async (cluster: Cluster): Promise<RestoreMarker | undefined> => {
  const { members } = await inspect(cluster)
  const marked = members.filter(restoreMarkerOf)
  const markers = marked.map(member => restoreMarkerOf(member)!)
  if (markers.some(({ newCluster }) => !isDeepStrictEqual(newCluster, markers[0]!.newCluster)))
    throw refused(`${names(marked)} are in the middle of different restores`, {
      next: 'follow docs/restore-rare.md, “By hand”',
    })
  const gaveUp = markers[0]
    ? await hostsWhere(reachable(members), host => gaveUpByHand(host, markers[0]!))
    : []
  if (gaveUp.length)
    throw refused(`The restore was given up by hand on ${names(gaveUp)}, but not on ${names(marked)}`, {
      because: 'a resumed restore would discard all writes since then',
      next: `follow docs/restore-rare.md, “By hand”, on ${names(marked)}`,
    })
  return markers.find(({ stage }) => stage === 'giving-up') ?? markers[0]
}

/** The peer URLs of the new cluster, by member name. */
export const peersOf = ({ initialCluster }: NewCluster): Map<string, string> =>
  new Map(initialCluster.split(',').map(entry => entry.split('=') as [string, string]))

/** The members of the new cluster, except those in --without. */
export const membersIn = (run: RestoreRun, newCluster: NewCluster): Host[] =>
  includedMembers(run).filter(({ name }) => peersOf(newCluster).has(name))

const MILESTONES = ['none', 'copied', 'prepared', 'exchanged', 'started', 'finished'] as const
type Milestone = (typeof MILESTONES)[number]

const milestoneOf = async (host: Host, newCluster: NewCluster): Promise<Milestone> => {
  const { member, last, prepared, stagedData, copy } = await gather({
    member: inspectMember(host),
    last: lastRestore(host),
    prepared: preparedOn(host),
    stagedData: host.file(`${staging(host)}/data/member`),
    copy: host.test(sh`test -e ${snapshotCopy(host, newCluster)}`),
  })
  const marker = restoreMarkerOf(member)
  if (marker?.stage === 'exchanged') return member.status ? 'started' : 'exchanged'
  if (marker) return 'prepared'
  if (isDeepStrictEqual(last?.newCluster, newCluster)) return 'finished'
  // After a rollback by hand, the record is still there but the data is not.
  if (stagedData && isDeepStrictEqual(prepared?.newCluster, newCluster)) return 'prepared'
  return copy ? 'copied' : 'none'
}

/** The members that have not reached this milestone of the restore. */
export const notYet = (milestone: Milestone, members: Host[], newCluster: NewCluster): Promise<Host[]> =>
  hostsWhere(
    members,
    async host => MILESTONES.indexOf(await milestoneOf(host, newCluster)) < MILESTONES.indexOf(milestone),
  )
