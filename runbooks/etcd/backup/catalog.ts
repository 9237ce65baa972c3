import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Advice, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { INTEGER, optional, parseJson } from '../../../lib/steps/answers.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { count } from '../../../lib/util/text.ts'
import { queryEndpoint } from '../cluster/endpoint.ts'
import { MANY_KEYS } from '../cluster/large-reads.ts'
import { type ClusterState, inspect, inspectMember, leader } from '../cluster/state.ts'
import { backupsOn, type Manifest, newestFirst, parseManifest } from './manifest.ts'
import type { Snapshot } from './snapshot.ts'

// Finds the backups of a cluster, picks the latest, and compares backups with the running cluster.

export const LIST_BACKUPS = runbookCommand('09-restore', '--snapshot', 'list')
export const CHOOSE_BACKUP = ['choose another backup:', LIST_BACKUPS]
/** After a failure that need not be the fault of the backup, such as too little memory. */
export const RETRY_OR_CHOOSE_BACKUP = [
  'fix the cause and run this again, or choose another backup:',
  LIST_BACKUPS,
]

/** A backup on a member, in the restic repository, or else on this machine. */
export type Backup = { manifest: Manifest; member?: Host; resticId?: string }

/** With `member` or `resticId`, `path` exists only after the snapshot is fetched from there. */
export type Source = Snapshot & Partial<Backup>

/** A backup as a snapshot that is not fetched yet. */
export const sourceOf = (cluster: Cluster, backup: Backup): Source => {
  const { file, size, sha256, at } = backup.manifest
  return { ...backup, path: join(cluster.backup.fetchTo, file), size, sha256, modified: new Date(at) }
}

export const FORGED_COPY = 'pass the ID of a backup to --snapshot. See “A forged copy” in docs/restic.md'

/** Whether a backup with another checksum has the same name. */
export const isAmbiguous = ({ manifest: { file, sha256 } }: Backup, all: Backup[]): boolean =>
  all.some(({ manifest }) => manifest.file === file && manifest.sha256 !== sha256)

/** Distinguishes backups with the same name: the ID of a restic snapshot, or else the checksum. */
export const idOf = ({ resticId, manifest }: Backup): string => resticId ?? manifest.sha256

/**
 * The backup whose ID starts with `id`. A member can claim any checksum, but restic computes its own IDs.
 * @throws Problem exit 5 if backups with different checksums match
 */
export const findById = (id: string, all: Backup[]): Backup | undefined => {
  const copy = all.find(({ resticId }) => resticId === id)
  if (copy) return copy
  const matches = all.filter(backup => idOf(backup).startsWith(id))
  if (new Set(matches.map(({ manifest }) => manifest.sha256)).size < 2)
    return matches.find(({ member }) => !member) ?? matches[0]
  const placeOf = ({ member, resticId }: Backup) => member?.name ?? (resticId ? 'restic' : 'local')
  throw refused(`Backups with different checksums have the ID ${id}`, {
    output: matches.map(backup => `${idOf(backup)} ${placeOf(backup)}`).join('\n'),
    because: 'the ID is too short, or one of these backups is forged',
    next: 'pass all 64 digits of an ID to --snapshot. See “A forged copy” in docs/restic.md',
  })
}

/** The good backups on all reachable members. */
export const memberBackups = async ({ members }: Cluster, read = backupsOn) => {
  const backupsOf = async (member: Host) => (await read(member)).map(manifest => ({ member, manifest }))
  return (await onAll(reachable(members), backupsOf)).flat()
}

/** Undefined if this file is missing, unreadable or invalid. */
export const localManifest = (path: string): Manifest | undefined =>
  attempt(() => parseManifest(readFileSync(path, 'utf8')))

/** Backups in backup.fetchTo on this machine. */
export const localBackups = ({ name, backup: { fetchTo } }: Cluster): Manifest[] =>
  (attempt(() => readdirSync(fetchTo)) ?? [])
    .filter(file => file.endsWith('.json'))
    .flatMap(file => localManifest(join(fetchTo, file)) ?? [])
    .filter(({ cluster, file }) => cluster === name && existsSync(join(fetchTo, file)))

/** Where backups are apart from the members, for messages. */
export const otherPlaces = ({ backup: { fetchTo, elsewhere } }: Cluster): string =>
  elsewhere ? `${fetchTo} or ${elsewhere.repository}` : fetchTo

/** Also works for a member without a leader. 0 if the member does not answer. */
export const revisionOf = async (host: Host): Promise<number> =>
  (await inspectMember(host)).status?.revision ?? Number((await queryEndpoint(host)).status?.revision ?? 0)

export type RevisionAndKeys = { revision?: number; keys?: number }

/** What the leader holds, or else the member with the highest revision. Empty if no member answers. */
export const currentContent = async (cluster: Cluster): Promise<RevisionAndKeys> => {
  const leading = leader(await inspect(cluster))
  const hosts = leading ? [leading] : reachable(cluster.members)
  const revisions = await onAll(hosts, revisionOf)
  const revision = Math.max(0, ...revisions)
  if (!revision) return {}
  const reported = leading?.status?.keys ?? 0
  if (reported > MANY_KEYS) return { revision, keys: reported }
  // The response counts all keys despite the limit. A serializable read needs no quorum.
  const countKeys = sh`etcdctl get '' --prefix --keys-only --limit=1 --consistency=s -w json`
  const { text, failure } = await hosts[revisions.indexOf(revision)]!.tryOutput(countKeys)
  // The number only describes the data, and a restore must not need it.
  if (failure) return { revision }
  const counted = parseJson<{ count?: number }>(text, { header: /^{/, count: optional(INTEGER) })
  return { revision, keys: counted && (counted.count ?? 0) }
}

/** Sorts backups by revision, then by time. */
export const highestFirst = (a: Manifest, b: Manifest) => b.revision - a.revision || newestFirst(a, b)

/**
 * The highest revision of the current cluster. Time cannot decide, because a partitioned member keeps saving old data.
 * Without a backup of the running cluster, the current cluster is the one whose backups started last.
 */
export const pickLatest = <One extends Pick<Backup, 'manifest'>>(
  { lists }: ClusterState,
  backups: One[],
): One | undefined => {
  const oldestFirst = backups.toSorted((a, b) => newestFirst(b.manifest, a.manifest))
  const ids = [...new Set(oldestFirst.map(({ manifest }) => manifest.clusterId))]
  const id = ids.findLast(id => lists.some(running => running.id === id)) ?? ids.at(-1)
  return backups
    .filter(({ manifest }) => manifest.clusterId === id)
    .toSorted((a, b) => highestFirst(a.manifest, b.manifest))[0]
}

/** A cluster ID counts as replaced if another ID has kept saving for so much longer. */
const WEEK_MS = 7 * 86_400_000

/** The best backup of a cluster ID. `isRunning` if the members of the inventory serve with that ID. */
type Rival = Manifest & { isRunning: boolean }

/**
 * `pickLatest` assumes that cluster IDs follow each other. A drill, a staging copy or a cancelled move breaks that.
 * If `latest` may be from such a copy, returns each ID in question. The running ID is first, then the oldest ID.
 */
export const rivalBackups = ({ lists }: ClusterState, latest: Backup | undefined, all: Backup[]): Rival[] => {
  if (!latest) return []
  const manifests = all.map(({ manifest }) => manifest).sort(newestFirst)
  const withId = (id: string) => manifests.filter(({ clusterId }) => clusterId === id)
  const isRunning = (id: string) => lists.some(running => running.id === id)
  const addressesOf = (id: string) => [...new Set(withId(id).flatMap(({ address }) => address ?? []))]
  const own = latest.manifest.clusterId
  const start = withId(own).at(-1) ?? latest.manifest
  const overlaps = (id: string) => {
    const earlier = withId(id).filter(manifest => newestFirst(manifest, start) >= 0)
    const later = withId(id).filter(manifest => newestFirst(manifest, start) < 0)
    // The members' own cluster is the older one, so the other cluster is the copy.
    if (latest.member && !earlier.length) return false
    // A member that a restore left out keeps saving, but it accepts no writes.
    const isLeftOut = all.some(({ member, manifest }) => member && manifest.clusterId === id)
    const [highest] = earlier.sort(highestFirst)
    return later.some(({ revision }) => !isLeftOut || !highest || highest.revision < revision)
  }
  // If production is lost soon after a copy has started, only the addresses show that the copy did not replace it.
  const isElsewhere = (id: string) => {
    const [ownAddresses, addresses] = [addressesOf(own), addressesOf(id)]
    if (latest.member || isRunning(own) || !ownAddresses.length || !addresses.length) return false
    const isRecent = Date.parse(latest.manifest.at) - Date.parse(withId(id)[0]!.at) < WEEK_MS
    return isRecent && !addresses.some(address => ownAddresses.includes(address))
  }
  const rivals = [...new Set(manifests.map(({ clusterId }) => clusterId).reverse())]
    .filter(id => id === own || overlaps(id) || isElsewhere(id))
    .map(id => ({ ...withId(id).sort(highestFirst)[0]!, isRunning: isRunning(id) }))
  return rivals.length > 1 ? rivals.sort((a, b) => Number(b.isRunning) - Number(a.isRunning)) : []
}

/** A command for each result of `rivalBackups`. */
export const chooseRival = (rivals: Rival[], restore: (file: string) => Advice): Advice => [
  'Several cluster IDs have backups. Restore only one. The order is not a recommendation.',
  'Choose the ID with the addresses of your cluster. An ID that saved after your cluster was lost is a copy.',
  rivals.map(one => [
    `ID ${one.clusterId}${one.isRunning ? ' (running on your members)' : ''}, ${describeOrigin(one)}, ${describeContent(one)}:`,
    restore(one.file),
  ]),
]

/** Refuses to choose between the results of `rivalBackups`, if there are any. */
export const unclearLatest = (rivals: Rival[], restore: (file: string) => Advice) =>
  rivals.length > 0 &&
  refused(`The latest backup is unclear: it can be from ${rivals.length} cluster IDs`, {
    because:
      'a drill, a staging copy or a restore on other machines uses the name of this cluster. A cancelled move or a wrong clock can also cause this',
    next: chooseRival(rivals, restore),
  })

/** `saved 2026-11-21 10:00 UTC on etcd1 at 10.0.0.11`. Without an address, only the time. */
export const describeOrigin = ({ at, member, address }: Manifest): string =>
  `saved ${utcMinute(at)}${address ? ` on ${member} at ${address}` : ''}`

/** `2026-11-21 10:00 UTC` */
export const utcMinute = (time: Date | string): string =>
  `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`

/** `revision 7, 3 keys` */
export const describeContent = ({ revision, keys }: RevisionAndKeys): string =>
  `revision ${revision ?? 'unknown'}, ${keys === undefined ? 'number of keys unknown' : count(keys, 'key')}`

/** What a restore would change: `+20 keys, -3 revisions`. */
export const describeChange = (snapshot: RevisionAndKeys, now: RevisionAndKeys): string => {
  const change = (noun: string, to?: number, from?: number) =>
    to === undefined || from === undefined ? [] : [`${to > from ? '+' : ''}${count(to - from, noun)}`]
  const changes = [
    ...change('key', snapshot.keys, now.keys),
    ...change('revision', snapshot.revision, now.revision),
  ]
  return changes.join(', ') || 'unknown'
}
