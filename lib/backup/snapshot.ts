import { createHash } from 'node:crypto'
import { closeSync, existsSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs'
import { basename } from 'node:path'
import { attempt, type Host, remembered } from '../hosts/host.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { backupDirectory } from '../inventory/paths.ts'
import { quote } from '../show/commands.ts'
import { type Problem, usage } from '../show/problem.ts'

const NAME = /^"[a-z0-9-]+"$/
const WHOLE = /^\d{1,15}$/
/** What lies beside each snapshot, in one line of JSON. Ids are hex as etcdctl prints them: they exceed 2^53. */
const FORMS = {
  format: /^1$/,
  /** The snapshot, in the manifest's own directory, which it must not leave. */
  file: /^"[a-z0-9-]+-\d{8}T\d{6}Z\.db"$/,
  /** When saving began, in UTC. */
  at: /^"\d{4}-\d\d-\d\dT[\d:.]+Z"$/,
  cluster: NAME,
  clusterId: /^"[0-9a-f]{1,16}"$/,
  member: NAME,
  /** etcd's version then; restoring needs the same minor. */
  version: /^"\d+\.\d+\.\d+/,
  /** Highest revision in the snapshot. */
  revision: WHOLE,
  /** As `snapshot status` prints it: CRC-32 of the content. */
  hash: /^"[0-9a-f]{1,8}"$/,
  /** Bytes of the file, its checksum included. */
  size: WHOLE,
  /** Of the whole file. */
  sha256: /^"[0-9a-f]{64}"$/,
  /** It was restored on trial before it was given its name. */
  restored: /^(true|false)$/,
  /** Number of keys. Missing in older manifests, and when the member refused the read. */
  keys: /^\d{0,15}$/,
  /** Taken by `08-backup --now` or before an upgrade. Scheduled backups never replace it. */
  manual: /^(true)?$/,
}
type Other = { format: 1; revision: number; size: number; restored: boolean; keys?: number; manual?: true }
export type Manifest = Other & { [key in Exclude<keyof typeof FORMS, keyof Other>]: string }

/** A name as `--snapshot list` prints it, without a directory. */
export const isBackupName = (name: string): boolean => FORMS.file.test(JSON.stringify(name))

/** The manifest in a text, or undefined when it is none: cut short, of another format, or somebody else's JSON. */
export const parseManifest = (json: string): Manifest | undefined => {
  const found = attempt(() => JSON.parse(json))
  const isManifest = Object.entries(FORMS).every(([key, form]) =>
    form.test(JSON.stringify(Object(found)[key]) ?? ''),
  )
  return isManifest ? found : undefined
}

/** The good backups among manifests, one a line: those that were restored on trial, the newest first. */
export const goodBackups = (lines: string): Manifest[] =>
  lines
    .split('\n')
    .flatMap(line => parseManifest(line) ?? [])
    .filter(({ restored }) => restored)
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at))

/** Prints the manifests of the snapshots that are there, one a line. A manifest without its snapshot is no backup. */
export const backupLook = (cluster: Cluster): string =>
  `cd ${quote(backupDirectory(cluster))} 2>/dev/null || exit 0
set --
for manifest in *.json; do [ ! -e "\${manifest%.json}.db" ] || set -- "$@" "$manifest"; done
[ $# = 0 ] || cat -- "$@" 2>/dev/null || :`

/** The good backups on a member, the newest first. */
export const backupsOn = (host: Host): Manifest[] => goodBackups(host.output(backupLook(host.cluster)) ?? '')

/** A snapshot on this machine that has passed every check that can be made here. */
export type Snapshot = {
  path: string
  size: number
  /** Of the whole file. */
  sha256: string
  /** When it was written, as far as the file system knows. */
  modified: Date
  /** What 08-backup wrote beside it; another tool's snapshot has none. */
  manifest?: Manifest
}

/** A snapshot is the database followed by its SHA-256 (etcd docs, "Disaster recovery"). */
const TRAILER = 32
/** Bytes at a time: those that go to a host lie in memory there until they are on disk. */
export const CHUNK = 8 * 1024 * 1024

const bad = (path: string, because: string): Problem =>
  usage(`${path} is not a whole snapshot`, {
    because,
    state: 'no host was contacted',
    next: 'take another one: zx runbooks/09-restore.ts --snapshot latest takes the newest good backup that the members have',
  })

/** What compressed a file, by its first bytes (RFC 1952 section 2.3.1, RFC 8878 section 3.1.1, the .xz format 2.1.1.1). */
const packedBy = (handle: number): string | undefined => {
  const start = Buffer.alloc(6)
  readSync(handle, start, 0, 6, 0)
  const marks: Record<string, string> = { gzip: '1f8b', zstd: '28b52ffd', xz: 'fd377a585a00' }
  return Object.keys(marks).find(name => start.toString('hex').startsWith(marks[name]!))
}

/** Hashes of the database and of the whole file, and the one at its end. */
const hashes = (handle: number, size: number) => {
  const content = createHash('sha256')
  const buffer = Buffer.alloc(CHUNK)
  const end = size - TRAILER
  for (let at = 0; at < end; at += CHUNK)
    content.update(buffer.subarray(0, readSync(handle, buffer, 0, Math.min(CHUNK, end - at), at)))
  const trailer = buffer.subarray(0, readSync(handle, buffer, 0, TRAILER, end))
  const whole = content.copy().update(trailer)
  return { content: content.digest('hex'), whole: whole.digest('hex'), trailer: trailer.toString('hex') }
}

const manifestBeside = (path: string, sha256: string): Manifest | undefined => {
  const beside = path.replace(/\.db$/, '.json')
  if (beside === path || !existsSync(beside)) return undefined
  const manifest = parseManifest(readFileSync(beside, 'utf8'))
  if (manifest && manifest.sha256 !== sha256)
    throw bad(path, `${basename(beside)} beside it says sha256 ${manifest.sha256}, and it has ${sha256}`)
  return manifest
}

/**
 * Reads a snapshot file and proves it whole: its length, and the SHA-256 that `snapshot save` appends. `snapshot
 * status` would not notice a flipped bit. @throws Problem exit 2: nothing else was looked at yet
 */
export const readSnapshot = (path: string): Snapshot => {
  let handle: number
  try {
    handle = openSync(path, 'r')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    throw usage(code === 'ENOENT' ? `There is no file ${path}` : `${path} can't be read: ${message}`, {
      next: 'name a file on this machine, or --snapshot latest for the newest good backup that the members have',
    })
  }
  try {
    const stat = fstatSync(handle)
    const { size, mtime: modified } = stat
    if (!stat.isFile())
      throw usage(`${path} is not a file`, {
        next: 'name the snapshot itself, or --snapshot latest for the newest good backup that the members have',
      })
    const packer = packedBy(handle)
    if (packer) throw bad(path, `it was compressed with ${packer}; unpack it first: ${packer} -d ${path}`)
    if (!size) throw bad(path, 'it is empty')
    if (size % 512 === 0)
      throw bad(path, 'it has no checksum at its end: it is a copy of a database file, or was cut off there')
    if (size % 512 !== TRAILER || size < 4096)
      throw bad(
        path,
        `it was cut short, or is something else: a database with its checksum is not ${size} bytes long`,
      )
    const { content, whole, trailer } = hashes(handle, size)
    if (content !== trailer) throw bad(path, 'its checksum does not match: it was changed after it was saved')
    return { path, size, sha256: whole, modified, manifest: manifestBeside(path, whole) }
  } finally {
    closeSync(handle)
  }
}

/** The same, read once in a run: hashing takes a while. */
export const snapshotAt = remembered(readSnapshot)

/** Checks that a snapshot belongs to this cluster. @throws Problem exit 2, before any host is contacted */
export const checkFits = ({ path, manifest }: Snapshot, cluster: Cluster, foreign: boolean): void => {
  if (manifest && manifest.cluster !== cluster.name && !foreign)
    throw usage(`${path} is a snapshot of the cluster ${manifest.cluster}, not of ${cluster.name}`, {
      next: `if you mean to have the keys of ${manifest.cluster} in ${cluster.name}: --foreign`,
    })
  if (!manifest && !foreign)
    throw usage(`${path} has no manifest beside it, so nothing says of which cluster it is`, {
      because: '08-backup writes one; other tools do not',
      next: `if you know that it is the right one: --foreign; else put the .json that came with it beside it`,
    })
}
