import { HEX_ID, hasForm, INTEGER, optional, parseJson, SHA256 } from '../../../lib/steps/answers.ts'
import { type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { quote } from '../../../lib/util/quote.ts'
import { backupsHang } from '../cluster/disk-space.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { backupDirectory } from '../inventory/paths.ts'

const NAME = /^"[a-z0-9][a-z0-9-]*"$/

/** The JSON form of each field. */
const FIELDS = {
  format: /^1$/,
  /** The snapshot. The name cannot point out of the manifest's directory. */
  file: /^"[a-z0-9][a-z0-9-]*-\d{8}T\d{6}Z\.db"$/,
  /** When saving started, in UTC. */
  at: /^"\d{4}-\d\d-\d\dT[\d:.]+Z"$/,
  cluster: NAME,
  clusterId: HEX_ID,
  member: NAME,
  /** The member's address in the inventory. It distinguishes a cluster from a copy with the same names. */
  address: optional(/^"[\w:][\w.:-]{0,252}"$/),
  /** What the client port accepted. Both only during a migration to TLS. */
  schemes: optional(/^"(http|https|http,https)"$/),
  /** The version of etcd that saved the snapshot. */
  version: /^"\d+\.\d+\.\d+[\w.+-]{0,32}"$/,
  revision: INTEGER,
  /** The CRC-32 that `snapshot status` prints. */
  hash: /^"[0-9a-f]{1,8}"$/,
  /** Bytes of the whole file. */
  size: INTEGER,
  /** The checksum in the last 32 bytes of the file. It covers all bytes before it. */
  sha256: SHA256,
  /** The snapshot was test-restored. */
  restored: /^(true|false)$/,
  /** Number of keys. Missing if the member refused the read. Above 500,000, it is from just before the snapshot. */
  keys: optional(INTEGER),
  /** Taken by `08-backup --now` or before an upgrade. */
  manual: /^(true)?$/,
  /** Whether authentication was on. Missing with etcd 3.4, and if the member had no leader. */
  authentication: /^(true|false)?$/,
}
type NonText = {
  format: 1
  address?: string
  schemes?: 'http' | 'https' | 'http,https'
  revision: number
  size: number
  restored: boolean
  keys?: number
  manual?: true
  authentication?: boolean
}

/** The line of JSON next to each snapshot. */
export type Manifest = NonText & { [key in Exclude<keyof typeof FIELDS, keyof NonText>]: string }

/** Whether this is a name that `--snapshot list` prints, without a directory. */
export const isBackupName = (name: string): boolean => hasForm(name, FIELDS.file)

/** Undefined if the text is truncated or has another format. */
export const parseManifest = (json: string): Manifest | undefined => {
  const found = parseJson<Manifest>(json, FIELDS)
  return found && Date.parse(found.at) ? found : undefined
}

/** Sorts manifests by the time of their snapshots. */
export const newestFirst = (a: Manifest, b: Manifest): number => Date.parse(b.at) - Date.parse(a.at)

/** Parses one manifest per line. Returns the test-restored backups of this cluster, the newest first. */
export const goodBackups = ({ name }: { name: string }, lines = ''): Manifest[] =>
  lines
    .split('\n')
    .flatMap(line => parseManifest(line) ?? [])
    // Clusters can share backup.fetchTo, so a backup cannot take the name of another cluster.
    .filter(({ restored, cluster, file }) => restored && cluster === name && file.startsWith(`${name}-`))
    .sort(newestFirst)

/**
 * A script that prints `snapshot NAME` for each snapshot, and then their manifests. Its last line is `unread` if some
 * may be missing. Unlike cat, sed does not join a truncated manifest with the next one.
 */
export const listManifests = (cluster: ClusterSpec, directory = backupDirectory(cluster)): string =>
  `directory=${quote(directory)}
case $(ls "$directory/" 2>&1 >/dev/null) in '') cd "$directory" ;; *'No such file'*) exit 0 ;; *) echo unread && exit ;; esac
for file in *.db; do [ ! -e "$file" ] || printf 'snapshot %s\\n' "$file"; done
for manifest in *.json; do [ ! -e "\${manifest%.json}.db" ] || printf '%s\\0' "$manifest"; done |
  xargs -0r sed '' -- 2>/dev/null || printf '\\nunread\\n'`

/** The good backups on a member, the newest first. None if the directory hangs: `unlistedOnMember` reports that. */
export const backupsOn = async (host: Host): Promise<Manifest[]> =>
  (await backupsHang(host)) ? [] : goodBackups(host.cluster, await host.output(listManifests(host.cluster)))

/** The newest good backup on any of these hosts that is reachable. */
export const newestBackupOf = async (hosts: Host[]): Promise<Manifest | undefined> =>
  (await onAll(reachable(hosts), backupsOn)).flat().sort(newestFirst)[0]

/** Whether a member has a good backup. With the path `since`, only a backup that is not older than this file counts. */
export const hasBackup = async (host: Host, since?: string): Promise<boolean> => {
  if (host.unreachable) return false
  const [backups, file] = await Promise.all([backupsOn(host), since ? host.file(since) : { modified: 0 }])
  return backups.some(({ at }) => file && Date.parse(at) >= 1000 * file.modified)
}
