import { notice, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { type Cluster, reachable } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import {
  type Backup,
  chooseRival,
  currentContent,
  describeChange,
  describeContent,
  describeOrigin,
  FORGED_COPY,
  idOf,
  isAmbiguous,
  otherPlaces,
  type RevisionAndKeys,
  rivalBackups,
  utcMinute,
} from '../../etcd/backup/catalog.ts'
import { newestFirst } from '../../etcd/backup/manifest.ts'
import { allBackups, copiesElsewhere } from '../../etcd/backup/restic/copies.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { oldBackupDirectory, unlistedBackups } from '../../etcd/backup/unlisted.ts'
import { MANY_KEYS } from '../../etcd/cluster/large-reads.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { snapshotRevision } from './new-cluster.ts'
import { includedMembers, type RestoreRun } from './options.ts'
import { canBumpRevision, oldestVersionOn } from './version.ts'

// What the operator reads about a restore. Nothing here changes a host.

/** --snapshot list: shows all backups on the members, on this machine and in restic, the newest first. */
export async function listBackups({ cluster, report, table, suggest }: RestoreRun, latest?: Backup) {
  suggest([])
  const copies = await allBackups(cluster)
  const directory = await oldBackupDirectory(cluster)
  const unlisted = [
    directory && warning(directory.message, directory.details),
    await unlistedBackups(cluster),
  ]
  const { problem } = await copiesElsewhere(cluster)
  if (!copies.length && problem) throw problem
  if (!copies.length)
    return report(warning(`No backup was found on the members or in ${otherPlaces(cluster)}`), unlisted)
  const now = await currentContent(cluster)
  const state = await inspect(cluster)
  const isNew = reachable(state.members).some(member => !member.hasManagedUnit)
  const restore = (name: string, ...words: string[]) =>
    runbookCommand('09-restore', '--snapshot', name, words)
  const rivals = rivalBackups(state, latest, copies)
  const byName = Map.groupBy(copies, ({ manifest }) => manifest.file)
  const rows = copies
    .toSorted((a, b) => newestFirst(a.manifest, b.manifest))
    .flatMap(backup => {
      const { file, sha256, at, revision, keys = 'unknown', clusterId } = backup.manifest
      const namesakes = byName.get(file)!
      const equal = namesakes.filter(({ manifest }) => manifest.sha256 === sha256)
      const places = new Set(equal.map(one => one.member?.name ?? (one.resticId ? 'restic' : 'local')))
      const name = isAmbiguous(backup, namesakes) ? `${file} ID ${idOf(backup).slice(0, 16)}` : file
      const row = [name, utcMinute(at), revision, keys, [...places].join(', '), clusterId]
      return backup === equal[0] ? [[...row.map(String), describeChange(backup.manifest, now)]] : []
    })
  await report(
    notice(now.revision ? `the cluster now has ${describeContent(now)}` : 'no member answers'),
    rivals.length
      ? warning('The latest backup is unclear, so choose a backup by its name', {
          next: chooseRival(rivals, name => (isNew ? restore(name, '--set-up') : restore(name))),
        })
      : latest && notice(`latest is ${latest.manifest.file}`),
  )
  const columns = ['NAME', 'SAVED', 'REVISION', 'KEYS', 'WHERE', 'CLUSTER ID', 'COMPARED TO NOW']
  table({ columns, rows, optional: ['CLUSTER ID', 'WHERE', 'REVISION', 'KEYS'] })
  const hasForgery = copies.some(backup => isAmbiguous(backup, byName.get(backup.manifest.file)!))
  if (hasForgery) await report(warning('Different backups have the same name', { next: FORGED_COPY }))
  await report(unlisted)
  suggest(isNew ? restore('NAME', '--set-up') : [restore('NAME', '--keys', 'PREFIX'), restore('NAME')])
}

async function compare(run: RestoreRun, snapshot: Snapshot) {
  const { path, modified, sha256, manifest } = snapshot
  const saved: RevisionAndKeys = { revision: await snapshotRevision(run, snapshot), keys: manifest?.keys }
  const time = utcMinute(manifest?.at ?? modified)
  const description = manifest
    ? `${manifest.file}, ${describeOrigin(manifest)}, ${describeContent(saved)}, hash ${manifest.hash}`
    : `${path}, written ${time}, ${describeContent(saved)}, checksum ${sha256}`
  return { saved, time, description, now: await currentContent(run.cluster) }
}

/** Shows the cluster now, the snapshot, and the cluster after the restore. */
export async function showComparison(
  run: RestoreRun,
  snapshot: Snapshot,
  newRevision?: number,
): Promise<void> {
  const { cluster, report, table } = run
  const { saved, time, description, now } = await compare(run, snapshot)
  const asOf = snapshot.manifest ? time : `${time}, the file's time`
  const rows = [
    ['now', now.revision ?? 'no member answers', now.keys, 'now', cluster.name],
    ['snapshot', saved.revision, saved.keys, asOf, snapshot.manifest?.cluster ?? 'unknown: no manifest'],
    ['afterwards', newRevision, saved.keys, asOf, cluster.name],
  ].map(row => row.map(cell => String(cell ?? 'unknown')))
  await report(notice(`the snapshot is ${description}`))
  table({ columns: ['', 'REVISION', 'KEYS', 'AS OF', 'CLUSTER'], rows })

  if (await canBumpRevision(includedMembers(run)))
    return report(
      notice('the restore bumps the revision, so that watches end and clients read their keys again'),
    )
  const version = await oldestVersionOn(includedMembers(run))
  await report(
    warning(
      `etcd ${version} cannot bump the revision. After the restore, restart every client that uses watches`,
      { next: 'In Kubernetes, restart kube-apiserver first, then the controllers and kubelets.' },
    ),
  )
}

const SCHEMES = {
  plain: 'Clients will get only plain http, without TLS',
  '2-peer-tls': 'Clients will get http and https, until 06-tls finishes the migration',
  tls: 'Clients will get only https. If they use plain http, add --plaintext',
}

/** How clients reach the restored cluster. Undefined if the members keep their settings. */
export const schemeSentence = ({ runState: { restoredPhase } }: Cluster) =>
  restoredPhase && SCHEMES[restoredPhase]

/** What the operator confirms with the cluster's name. */
export async function restoreQuestion(run: RestoreRun, snapshot: Snapshot): Promise<string> {
  const { saved, description, now } = await compare(run, snapshot)
  const absent = run.options.own.list('without').join(', ')
  const lines = [
    `The snapshot is ${description}.`,
    now.revision
      ? `The cluster now has ${describeContent(now)}. The snapshot compared to now: ${describeChange(saved, now)}.`
      : 'No member answers, so the snapshot cannot be compared with the cluster.',
    now.revision &&
      now.revision === saved.revision &&
      'The revisions are equal. To undo a change, choose an older backup from --snapshot list.',
    `${names(includedMembers(run))} will stop, and start with the keys of the snapshot.`,
    (saved.keys ?? 0) > MANY_KEYS &&
      'Clients get no answer while etcd loads the keys: 30 to 60 s for five million. --rehearse measures that time.',
    run.cluster.runState.restoredPhase && `${schemeSentence(run.cluster)}.`,
    'The cluster loses all later writes.',
    absent && `${absent} must not run with the old data. Switch off every machine that you leave out.`,
  ]
  return lines.filter(Boolean).join('\n')
}
