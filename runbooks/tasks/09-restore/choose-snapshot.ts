import { join } from 'node:path'
import { failed, NO_CHANGE, notice, refused, stopIf, usage, warning } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import {
  type Backup,
  CHOOSE_BACKUP,
  currentContent,
  describeContent,
  FORGED_COPY,
  findById,
  highestFirst,
  isAmbiguous,
  LIST_BACKUPS,
  localBackups,
  memberBackups,
  otherPlaces,
  pickLatest,
  rivalBackups,
  type Source,
  sourceOf,
  unclearLatest,
} from '../../etcd/backup/catalog.ts'
import { fetchBackup } from '../../etcd/backup/fetch.ts'
import { goodBackups, type Manifest, newestFirst } from '../../etcd/backup/manifest.ts'
import { allBackups, copiesElsewhere, fetchFromRepository } from '../../etcd/backup/restic/copies.ts'
import { type Snapshot, snapshotAt } from '../../etcd/backup/snapshot.ts'
import { oldBackupDirectory, unlistedBackups } from '../../etcd/backup/unlisted.ts'
import { restoredAccess } from '../../etcd/clients/restored.ts'
import { lastRestore, type NewCluster, writeJson } from '../../etcd/cluster/marker.ts'
import { inspect, inspectMember, serving } from '../../etcd/cluster/state.ts'
import { isFull } from '../../etcd/cluster/writes.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { backupDirectory } from '../../etcd/inventory/paths.ts'
import { endsAuth } from './access.ts'
import { checkCapacity } from './capacity.ts'
import { confirmRestore } from './clients.ts'
import type { RestoreRun } from './options.ts'
import {
  includedMembers,
  restoreCommand,
  snapshotName,
  snapshotPath,
  usesScratchEtcd,
  wantsLatest,
} from './options.ts'
import { restoreQuestion } from './preview.ts'
import { snapshotCopy, staging, suspectCopy } from './staging.ts'

/** Finds the snapshot that --snapshot names. A member's backup is confirmed and fetched. Undefined if already restored. */
export async function chooseSnapshot(run: RestoreRun): Promise<Source | undefined> {
  const { options, check, change } = run
  const snapshot = await findSnapshot(run)
  const repeated = await alreadyRestored(run, snapshot)
  const problem =
    repeated ??
    (snapshot ? wantsLatest(options) && doubtAboutLatest(run, snapshot.manifest!) : noSnapshot(run))
  await check('Choose the snapshot', problem)
  if (repeated || !snapshot) return
  await checkCapacity(run, snapshot)

  if (options.own.has('rehearse')) return snapshot

  await run.report(endsAuth(run, snapshot))
  await fetchFromRepository(run, snapshot)
  const { member, manifest } = snapshot
  if (!member || !manifest) return snapshot
  await confirmRestore(run, await restoreQuestion(run, snapshot), snapshot)
  await change(
    'Fetch the backup to this machine',
    [member],
    () => fetchPinned(run, member, manifest),
    dataTimeout(run.cluster),
  )
  return snapshot
}

/** Protects a member's backup from the timer's cleanup, fetches it, and verifies it. */
export async function fetchPinned({ cluster, options, emit }: RestoreRun, member: Host, manifest: Manifest) {
  await member.change(dataTimeout(cluster))`
    pin_backup ${backupDirectory(cluster)}/${manifest.file} ${staging(member)} ${manifest.sha256}
    ${wantsLatest(options) ? writeJson(`${staging(member)}/chosen`, manifest) : []}`
  if (cluster.isPlan()) return
  const checkCopy = suspectCopy(member, manifest, CHOOSE_BACKUP)
  await fetchBackup(member, manifest, emit, snapshotCopy(member, manifest)).catch(checkCopy)
}

/** Undefined without --snapshot, or if `latest` finds no backup. @throws Problem for an unknown or ambiguous name */
export async function findSnapshot(run: RestoreRun): Promise<Source | undefined> {
  const { cluster, options } = run
  const name = snapshotName(options)
  if (name === undefined) return
  if (snapshotPath(options)) return snapshotAt(name)

  const latest = wantsLatest(options) ? await latestBackup(cluster) : undefined
  const withCopies = !latest?.member || !usesScratchEtcd(options)
  const all = await allBackups(cluster, withCopies)
  // Without any backup, `noSnapshot` has the error of the repository.
  if (wantsLatest(options))
    await checkBackupList(
      run,
      withCopies && (latest !== undefined || !(await copiesElsewhere(cluster)).problem),
    )
  const rivals = rivalBackups(await inspect(cluster), latest, all)
  await stopIf(unclearLatest(rivals, file => restoreCommand(run, ['--snapshot', file])))
  if (latest) await run.report(laterCluster(cluster, latest.manifest, all))
  const withId = findById(name, all)
  const backup = latest ?? withId ?? all.find(one => one.manifest.file === name)
  if (backup && !withId && isAmbiguous(backup, all))
    throw refused(`Backups with different checksums have the name ${backup.manifest.file}`, {
      because: 'a name is used only once, so at least one of them is forged',
      next: [FORGED_COPY, LIST_BACKUPS],
    })
  if (backup?.member || backup?.resticId) return sourceOf(cluster, backup)
  if (backup) return snapshotAt(join(cluster.backup.fetchTo, backup.manifest.file))
  if (wantsLatest(options)) return
  const { problem } = await copiesElsewhere(cluster)
  if (problem) throw problem
  await checkBackupList(run)
  throw failed(`There is no backup ${name} on a reachable member or in ${otherPlaces(cluster)}`, {
    state: NO_CHANGE,
    next: LIST_BACKUPS,
  })
}

/** Warns of the backups that the run cannot consider. @throws Problem exit 5 for an old backup.directory */
export async function checkBackupList({ cluster, report }: RestoreRun, withCopies = true) {
  const directory = await oldBackupDirectory(cluster)
  await stopIf(directory)
  await report(directory, unlistedBackups(cluster, withCopies))
}

/** Members that were set back to the time before a restore have no backup of the restored cluster. */
async function laterCluster(cluster: Cluster, latest: Manifest, all: Backup[]) {
  if ((await inspect(cluster)).lists.some(({ id }) => id === latest.clusterId)) return
  const [last] = all.map(({ manifest }) => manifest).sort(newestFirst)
  if (!last || last.clusterId === latest.clusterId) return
  // The snapshot of a survivor has no known cluster ID.
  const reason = last.restored ? 'has another cluster ID' : 'was not test-restored'
  return warning(`${last.file} was saved later, but is left out because it ${reason}`, {
    next: ['compare the backups:', LIST_BACKUPS],
  })
}

/** The snapshot of an interrupted restore, if this machine has fetched it. */
export function fetchedSnapshot({ cluster }: RestoreRun, { sha256 }: NewCluster) {
  const manifest = localBackups(cluster).find(one => one.sha256 === sha256)
  return manifest && snapshotAt(join(cluster.backup.fetchTo, manifest.file))
}

const lastRestoreOfLatest = async ({ members }: Cluster) =>
  (await onAll(reachable(members), lastRestore)).find(last => last?.replacedClusterId)

/**
 * What `latest` means: the backup that an interrupted run has chosen, or else the highest revision. After a restore of
 * `latest`, other backups of the replaced cluster do not count, because they can hold the discarded writes.
 * The restic repository counts only if no member has a backup.
 */
export async function latestBackup(cluster: Cluster): Promise<Backup | undefined> {
  const [state, last, all, chosen] = await Promise.all([
    inspect(cluster),
    lastRestoreOfLatest(cluster),
    memberBackups(cluster),
    memberBackups(cluster, async host =>
      goodBackups(cluster, await host.output(sh`chosen_backup ${staging(host)}`)),
    ),
  ])
  const counts = ({ manifest }: Backup) =>
    manifest.clusterId !== last?.replacedClusterId || manifest.sha256 === last.newCluster?.sha256
  return (
    pickLatest(state, chosen.filter(counts)) ??
    pickLatest(state, all.filter(counts)) ??
    pickLatest(state, (await copiesElsewhere(cluster)).copies.filter(counts))
  )
}

/** Why `findSnapshot` has found nothing. */
export const noSnapshot = async ({ cluster, options }: RestoreRun) =>
  wantsLatest(options)
    ? ((await copiesElsewhere(cluster)).problem ??
      failed('No reachable member has a good backup', {
        state: NO_CHANGE,
        next: ['Look where backup.copy puts the backups, or list the backups on this machine:', LIST_BACKUPS],
      }))
    : usage('No snapshot was named, and there is no restore to resume', {
        state: NO_CHANGE,
        next: 'add --snapshot FILE, --snapshot latest or --from-survivor. --help explains them',
      })

/** The member serves, and no client has written since the last restore. The smoke test writes two revisions. */
async function isUnchanged(host: Host): Promise<boolean> {
  const member = await inspectMember(host)
  const start = (await lastRestore(host))?.revision
  // A broken cluster may not list its alarms. That must not prevent its restore.
  const ownWrites = (await isFull(member.cluster).catch(() => false)) ? 0 : 2
  return member.hasData && start !== undefined && member.status?.revision === start + ownWrites
}

/** A second accident looks like a rerun of a finished restore. A rerun must not discard writes, so the operator decides. */
async function alreadyRestored(run: RestoreRun, snapshot?: Snapshot) {
  const { cluster, options } = run
  const members = includedMembers(run)
  // The timer may have removed the restored backup by now.
  const wanted =
    snapshot ?? (wantsLatest(options) ? (await lastRestoreOfLatest(cluster))?.newCluster : undefined)
  if (!wanted || options.own.has('again') || options.own.has('rehearse')) return
  if ((await onAll(members, lastRestore)).some(last => last?.newCluster?.sha256 !== wanted.sha256)) return

  const name = snapshotPath(options) ?? snapshot?.manifest?.file
  if ((await onAll(members, isUnchanged)).every(Boolean))
    return (
      (await restoredAccess(cluster)) ??
      notice(`${name ?? 'the latest backup'} is already restored. To restore it again, add --again`)
    )
  const now = await currentContent(cluster)
  return refused('This snapshot was restored before, but the cluster has changed since', {
    because: now.revision ? `the cluster now has ${describeContent(now)}` : 'no member answers',
    state: 'nothing was restored',
    next: name
      ? [
          'To discard all later writes and restore the snapshot again:',
          restoreCommand(run, ['--snapshot', name, '--again'], snapshot),
        ]
      : LIST_BACKUPS,
  })
}

/** Refuses `latest` when another backup is probably the right one. Only the operator can decide that. */
const doubtAboutLatest = async (run: RestoreRun, latest: Manifest) => {
  const { cluster } = run
  const refuse = (message: string, other: Manifest) =>
    refused(message, {
      because: `${latest.file} has ${describeContent(latest)}. ${other.file} has ${describeContent(other)}`,
      next: [
        'Compare the backups, then restore one by its name:',
        LIST_BACKUPS,
        restoreCommand(run, ['--snapshot', other.file]),
      ],
    })
  const backups = (await allBackups(cluster)).toSorted((a, b) => highestFirst(a.manifest, b.manifest))
  const { keys = Number.POSITIVE_INFINITY, revision, clusterId } = latest
  // If the restore would change nothing, one missing key is suspicious. Otherwise half of the keys are.
  const changesNothing =
    serving(await inspect(cluster)).length > 0 && (await currentContent(cluster)).revision === revision
  const fuller = backups.find(
    ({ manifest: other }) =>
      (other.clusterId === clusterId ? other.revision < revision : keys === 0) &&
      (other.keys ?? 0) > (changesNothing ? keys : 2 * keys),
  )
  if (fuller) return refuse('The latest backup was taken after keys were deleted', fuller.manifest)
  const higher = backups.find(
    ({ member, manifest }) => !member && manifest.clusterId === clusterId && manifest.revision > revision,
  )
  if (!higher) return
  const place = higher.resticId ? 'The restic repository' : 'This machine'
  return refuse(`${place} has a backup with a higher revision than the members have`, higher.manifest)
}
