import { listOption } from '../../../lib/errors/advice.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import { revisionOf } from '../../etcd/backup/catalog.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { lastRestore, type NewCluster, timestampFor } from '../../etcd/cluster/marker.ts'
import { inspectMembers, quorum, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { peerUrl } from '../../etcd/config/etcd-yaml.ts'
import { confirmSetAside } from '../../etcd/service/set-aside.ts'
import { bringsBackAccess } from './access.ts'
import { mayBeDrill } from './drill.ts'
import { includedMembers, type RestoreRun, wantsLatest } from './options.ts'
import { membersIn, notYet, peersOf, type RestoreMarker, restoreMarkerOf } from './progress.ts'
import { preparedOn, stagedPaths, staging } from './staging.ts'
import { canBumpRevision } from './version.ts'

/** The value in the etcd docs, "Disaster recovery". */
const BUMP = 1_000_000_000

/** A bump beyond every revision that a client can have seen, also after earlier restores. */
export const neededBump = async (members: Host[]): Promise<number> => {
  const seen = await onAll(members, async host =>
    Math.max(await revisionOf(host), (await lastRestore(host))?.newCluster?.bump ?? 0),
  )
  return BUMP * (Math.floor(Math.max(...seen) / BUMP) + 1)
}

/** Chooses the members, the token and the revision bump. It reuses what an earlier run has prepared, if that still fits. */
export const planNewCluster = async (run: RestoreRun, { sha256 }: Snapshot): Promise<NewCluster> => {
  const { cluster } = run
  const members = await inspectMembers(includedMembers(run))
  const initialCluster = members
    .map(member => `${member.name}=${peerUrl(cluster, member, tlsPhaseFor(member))}`)
    .join()
  const bump = await neededBump(members)
  const earlier = (await onAll(members, preparedOn))
    .map(prepared => prepared?.newCluster)
    .find(plan => plan?.sha256 === sha256 && plan.initialCluster === initialCluster && plan.bump >= bump)
  return (
    earlier ?? { sha256, token: `${cluster.etcd.token}-${timestampFor(run.options)}`, initialCluster, bump }
  )
}

/** The flags of `etcdutl snapshot restore` (etcd docs, "Disaster recovery", "Restoring a cluster"). */
export const restoreFlags = async (
  run: RestoreRun,
  member: Host,
  newCluster: NewCluster,
): Promise<string[]> => {
  const [data, wal] = stagedPaths(member)
  const bumps = await canBumpRevision(membersIn(run, newCluster))
  return [
    `--name=${member.name}`,
    `--initial-cluster=${newCluster.initialCluster}`,
    `--initial-cluster-token=${newCluster.token}`,
    `--initial-advertise-peer-urls=${peersOf(newCluster).get(member.name)}`,
    `--data-dir=${data}`,
    ...(wal ? [`--wal-dir=${staging(member)}/wal`] : []),
    ...(bumps ? [`--bump-revision=${newCluster.bump}`, '--mark-compacted=true'] : []),
  ]
}

/** Without a manifest, the revision is known only after a member has restored the snapshot. */
export const snapshotRevision = async (
  run: RestoreRun,
  { manifest, sha256 }: Snapshot,
): Promise<number | undefined> =>
  manifest?.revision ??
  (await onAll(includedMembers(run), preparedOn)).find(one => one?.newCluster.sha256 === sha256)?.revision

/** The first marker of a restore. */
export const markerFor = async (
  run: RestoreRun,
  newCluster: NewCluster,
  snapshot: Snapshot,
  hadAuth?: boolean,
): Promise<RestoreMarker> => {
  const saved = await snapshotRevision(run, snapshot)
  const bump = (await canBumpRevision(includedMembers(run))) ? newCluster.bump : 0
  return {
    format: 1,
    again: ['09-restore.ts', listOption('--without', run.options.own.list('without')) || []].flat().join(' '),
    stage: 'stopping',
    timestamp: timestampFor(run.options),
    newCluster,
    revision: saved === undefined ? undefined : saved + bump,
    replacedClusterId: wantsLatest(run.options) ? snapshot.manifest?.clusterId : undefined,
    hadAuth,
    mayBeDrill: (await mayBeDrill(run, snapshot)) || undefined,
  }
}

/** The marker files are written after the operator's confirmation. One member could forge its own, but not a majority. */
export const confirmResume = async (run: RestoreRun, { newCluster, timestamp }: RestoreMarker) => {
  const members = await inspectMembers(membersIn(run, newCluster))
  const unmarked = members.filter(member => !restoreMarkerOf(member))
  const unaware = await notYet('finished', unmarked, newCluster)
  const withOldData = await notYet('exchanged', members, newCluster)
  const kept = 'the snapshot'
  if (members.length - unaware.length >= quorum(members.length))
    return confirmSetAside(run, withOldData, { kept, acceptsUnknown: true })
  await run.report(bringsBackAccess(run.cluster))
  const question = `Only a minority of the members has recorded the restore of ${timestamp}. Continue only if you or a colleague started it.
${names(members)} will be stopped, and lose all writes since the snapshot with the checksum ${newCluster.sha256}.`
  await confirmSetAside(run, withOldData, { kept, question })
}
