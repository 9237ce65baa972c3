import { type Content, currentContent, describeContent, difference, utcMinute } from '../backup/catalog.ts'
import type { Snapshot } from '../backup/snapshot.ts'
import type { Run } from '../core/run.ts'
import { notice, warning } from '../errors/problem.ts'
import { names } from '../util/text.ts'
import { snapshotRevision } from './new-cluster.ts'
import { includedMembers, leftOut } from './options.ts'
import { canBumpRevision, oldestVersionOn } from './version.ts'

const compare = async (run: Run, snapshot: Snapshot) => {
  const { path, modified, sha256, manifest } = snapshot
  const saved: Content = { revision: await snapshotRevision(run, snapshot), keys: manifest?.keys }
  const time = utcMinute(manifest?.at ?? modified)
  const description = manifest
    ? `${manifest.file}, saved ${time}, ${describeContent(saved)}, hash ${manifest.hash}`
    : `${path}, written ${time}, ${describeContent(saved)}, sha256 ${sha256}`
  return { saved, time, description, now: await currentContent(run.cluster) }
}

/** Shows the cluster now, the snapshot, and the cluster after the restore. */
export const showComparison = async (run: Run, snapshot: Snapshot, newRevision?: number): Promise<void> => {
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

  if (await canBumpRevision(includedMembers(run))) return
  const version = await oldestVersionOn(includedMembers(run))
  await report(
    warning(
      `etcd ${version} cannot bump the revision. After the restore, restart every client that uses watches`,
    ),
  )
}

/** What the operator confirms with the cluster's name. */
export const restoreQuestion = async (run: Run, snapshot: Snapshot): Promise<string> => {
  const { saved, description, now } = await compare(run, snapshot)
  const absent = leftOut(run.options).join(', ')
  const lines = [
    `The snapshot is ${description}.`,
    now.revision
      ? `The cluster now has ${describeContent(now)}. Change after the restore: ${difference(saved, now)}.`
      : 'No member answers, so the snapshot cannot be compared with the cluster.',
    now.revision &&
      now.revision === saved.revision &&
      'The revisions are equal. To undo a change, choose an older backup from --snapshot list.',
    `${names(includedMembers(run))} will be stopped, and start again with the keys of the snapshot.`,
    'The cluster loses all later writes. They stay in the old data, which is renamed.',
    absent && `${absent} must not run with the old data. Switch off every machine that you leave out.`,
  ]
  return lines.filter(Boolean).join('\n')
}
