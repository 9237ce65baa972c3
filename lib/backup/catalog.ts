import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { answerFrom, etcdctl, leader, listed, serving, status } from '../etcd/member.ts'
import { type Told, table } from '../hosts/actions.ts'
import { attempt, type Host, type LiveCluster } from '../hosts/host.ts'
import { commandLine } from '../show/commands.ts'
import { notice, type Problem, refused, warning } from '../show/problem.ts'
import { count } from '../show/text.ts'
import { backupLook, goodBackups, type Manifest, parseManifest } from './snapshot.ts'

// Lists the backups of a cluster, picks the latest, and compares backups with the running cluster.

export const RESTORE = 'zx runbooks/09-restore.ts --snapshot'

export type Backup = { host: Host; manifest: Manifest }

/** Read once per run, so a timer cannot change the choice after the operator confirmed it. */
export const memberBackups = (cluster: LiveCluster): Backup[] =>
  cluster.members.flatMap(host =>
    goodBackups(host.once(backupLook(cluster)) ?? '').map(manifest => ({ host, manifest })),
  )

/** Backups in backup.fetchTo on this machine. */
export const localBackups = ({ name, backup: { fetchTo } }: LiveCluster): Manifest[] =>
  (attempt(() => readdirSync(fetchTo)) ?? [])
    .filter(file => file.endsWith('.json'))
    .flatMap(file => attempt(() => parseManifest(readFileSync(join(fetchTo, file), 'utf8'))) ?? [])
    .filter(({ cluster, file }) => cluster === name && existsSync(join(fetchTo, file)))

/** Also works for a member without a leader. 0 if the member does not answer. */
export const revisionOf = (host: Host): number =>
  status(host)?.revision ?? Number(answerFrom(host).status?.revision ?? 0)

export type Content = { revision?: number; keys?: number }

/** The response counts all keys despite the limit. A serializable read needs no quorum. */
const COUNT_KEYS = ['get', '', '--prefix', '--keys-only', '--limit=1', '--consistency=s', '-w', 'json']

export const currentContent = (cluster: LiveCluster): Content => {
  const host = leader(cluster) ?? cluster.members.toSorted((a, b) => revisionOf(b) - revisionOf(a))[0]!
  const revision = revisionOf(host)
  if (!revision) return {}
  const response = host.once(commandLine(etcdctl(host, ...COUNT_KEYS))) ?? ''
  return { revision, keys: attempt(() => JSON.parse(response).count ?? 0) }
}

const newestFirst = (a: Manifest, b: Manifest) => Date.parse(b.at) - Date.parse(a.at)
const highestFirst = (a: Manifest, b: Manifest) => b.revision - a.revision || newestFirst(a, b)

/**
 * The highest revision of the current cluster. Time cannot decide, because a partitioned member keeps saving old data.
 * Without a backup of the running cluster, the current cluster is the one whose backups started last.
 */
export const pickLatest = (cluster: LiveCluster, backups: Backup[]): Backup | undefined => {
  const oldestFirst = backups.toSorted((a, b) => newestFirst(b.manifest, a.manifest))
  const ids = [...new Set(oldestFirst.map(({ manifest }) => manifest.clusterId))]
  const id = ids.findLast(id => listed(cluster).some(running => running.id === id)) ?? ids.at(-1)
  return backups
    .filter(({ manifest }) => manifest.clusterId === id)
    .toSorted((a, b) => highestFirst(a.manifest, b.manifest))[0]
}

export const utcMinute = (date: Date): string => `${date.toISOString().slice(0, 16).replace('T', ' ')} UTC`

export const describeContent = ({ revision, keys }: Content): string =>
  `revision ${revision ?? 'unknown'}, ${keys === undefined ? 'number of keys unknown' : count(keys, 'key')}`

/** What a restore would change: `+20 keys, -3 revisions`. */
export const difference = (snapshot: Content, now: Content): string => {
  const change = (noun: string, to?: number, from?: number) =>
    to === undefined || from === undefined ? [] : [`${to > from ? '+' : ''}${count(to - from, noun)}`]
  const changes = [
    ...change('key', snapshot.keys, now.keys),
    ...change('revision', snapshot.revision, now.revision),
  ]
  return changes.join(', ') || 'unknown'
}

/** Refuses `latest` when another backup is probably the right one. Only the operator can decide that. */
export const doubtAboutLatest = (cluster: LiveCluster, latest: Manifest): Problem | undefined => {
  const refuse = (message: string, other: Manifest) =>
    refused(message, {
      because: `${latest.file} has ${describeContent(latest)}. ${other.file} has ${describeContent(other)}`,
      state: 'nothing was changed',
      next: `Compare the backups, then restore one by its name:\n${RESTORE} list\n${RESTORE} ${other.file}`,
    })
  const local = localBackups(cluster)
  const all = [...memberBackups(cluster).map(({ manifest }) => manifest), ...local].toSorted(highestFirst)
  const { keys = Number.POSITIVE_INFINITY, revision, clusterId } = latest
  // If the restore would change nothing, one missing key is suspicious. Otherwise half of the keys are.
  const changesNothing = serving(cluster).length > 0 && currentContent(cluster).revision === revision
  const fuller = all.find(
    other =>
      (other.clusterId === clusterId ? other.revision < revision : keys === 0) &&
      (other.keys ?? 0) > (changesNothing ? keys : 2 * keys),
  )
  if (fuller) return refuse('The latest backup was taken after keys were deleted', fuller)
  const higher = all.find(
    other => local.includes(other) && other.clusterId === clusterId && other.revision > revision,
  )
  return higher && refuse('This machine has a backup with a higher revision than the members have', higher)
}

/** All backups on the members and on this machine, the newest first. */
export const backupList = (cluster: LiveCluster, latest?: Manifest): Told[] => {
  const copies = [
    ...memberBackups(cluster).map(({ host, manifest }) => ({ place: host.name, manifest })),
    ...localBackups(cluster).map(manifest => ({ place: 'local', manifest })),
  ]
  const unreachable = cluster.members
    .filter(({ lost }) => lost)
    .map(({ name }) => warning(`${name} is unreachable, so its backups are not listed`))
  if (!copies.length)
    return [warning(`No backup was found on the members or in ${cluster.backup.fetchTo}`), ...unreachable]
  const now = currentContent(cluster)
  const rows = [...new Map(copies.map(({ manifest }) => [manifest.file, manifest])).values()]
    .toSorted(newestFirst)
    .map(backup => [
      backup.file,
      utcMinute(new Date(backup.at)),
      String(backup.revision),
      String(backup.keys ?? 'unknown'),
      copies.flatMap(({ place, manifest }) => (manifest.file === backup.file ? place : [])).join(', '),
      backup.clusterId,
      difference(backup, now),
    ])
  return [
    notice(now.revision ? `the cluster now has ${describeContent(now)}` : 'no member answers'),
    ...(latest ? [notice(`latest is ${latest.file}`)] : []),
    table(['NAME', 'SAVED', 'REVISION', 'KEYS', 'WHERE', 'CLUSTER ID', 'COMPARED TO NOW'], rows, [
      'CLUSTER ID',
      'SAVED',
    ]),
    ...unreachable,
  ]
}
