import { createHash } from 'node:crypto'
import { closeSync, existsSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs'
import { basename } from 'node:path'
import { type Advice, type Problem, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { memoize } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { type Manifest, parseManifest } from './manifest.ts'

/** A verified snapshot file on this machine. A snapshot from another tool has no manifest. */
export type Snapshot = { path: string; size: number; sha256: string; modified: Date; manifest?: Manifest }

/** Bytes that are read or transferred at a time. */
const CHUNK = 8 * 1024 * 1024
/** A snapshot is the database followed by its SHA-256 (etcd docs, "Disaster recovery"). */
const TRAILER = 32
/** The first bytes of compressed files (RFC 1952 section 2.3.1, RFC 8878 section 3.1.1, the .xz format 2.1.1.1). */
const COMPRESSORS = { gzip: '1f8b', zstd: '28b52ffd', xz: 'fd377a585a00' }

const CHOOSE = [
  'name a local snapshot file, or choose a backup:',
  runbookCommand('09-restore', '--snapshot', 'list'),
]

const invalid = (path: string, because: string, next: Advice = CHOOSE): Problem =>
  usage(`${path} is not a valid snapshot`, { because, state: 'no host was contacted', next })

const addChecksum = (path: string): Advice => [
  CHOOSE,
  'If only this file is left, add a checksum and restore it. It may lack recent writes, or have undetected damage:',
  command`openssl dgst -sha256 -binary ${path} | cat ${path} - > ${`${path}.snapshot`}`,
  runbookCommand('09-restore', '--snapshot', `${path}.snapshot`, '--foreign'),
]

const open = (path: string): number => {
  try {
    return openSync(path, 'r')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    throw usage(code === 'ENOENT' ? `There is no file ${path}` : `Cannot read ${path}: ${message}`, {
      next: CHOOSE,
    })
  }
}

/** Reads a file from its start. Each chunk overwrites the previous chunk. `onProgress` gets the bytes that are done. */
export function* chunksOf(path: string, onProgress: (bytes: number) => void = () => {}): Generator<Buffer> {
  const buffer = Buffer.allocUnsafe(CHUNK)
  const handle = openSync(path, 'r')
  try {
    for (let done = 0; ;) {
      const length = readSync(handle, buffer)
      if (!length) return
      yield buffer.subarray(0, length)
      done += length
      onProgress(done)
    }
  } finally {
    closeSync(handle)
  }
}

/** Hashes a snapshot of `size` bytes, chunk by chunk. `digest` returns its checksum in hex, or undefined if it is damaged. */
export const snapshotHash = (size: number) => {
  const hash = createHash('sha256')
  const trailer = Buffer.alloc(TRAILER)
  const end = size - TRAILER
  let at = 0
  return {
    update: (chunk: Buffer): void => {
      const database = chunk.subarray(0, Math.max(0, end - at))
      hash.update(database)
      chunk.copy(trailer, Math.max(0, at - end), database.length)
      at += chunk.length
    },
    digest: () => (at === size && hash.digest().equals(trailer) ? trailer.toString('hex') : undefined),
  }
}

/** The checksum at the end of a snapshot file, in hex. It is not verified. */
export const trailerOf = (path: string): string => {
  const [handle, trailer] = [openSync(path, 'r'), Buffer.alloc(TRAILER)]
  readSync(handle, trailer, 0, TRAILER, Math.max(0, fstatSync(handle).size - TRAILER))
  closeSync(handle)
  return trailer.toString('hex')
}

/** Checks the length and the checksum, and returns the checksum. */
const verify = (path: string, handle: number, size: number): string => {
  const start = Buffer.alloc(6)
  readSync(handle, start)
  for (const [program, magic] of Object.entries(COMPRESSORS))
    if (start.toString('hex').startsWith(magic))
      throw invalid(path, `it is compressed with ${program}. Unpack it first: ${program} -d ${path}`)
  if (!size) throw invalid(path, 'it is empty')
  if (size % 512 === 0)
    throw invalid(
      path,
      'it has no checksum at its end. It is a copy of a database file, or it is truncated',
      addChecksum(path),
    )
  if (size % 512 !== TRAILER || size < 4096)
    throw invalid(path, `it is truncated, or it is another kind of file: ${size} bytes is not a valid size`)

  const hash = snapshotHash(size)
  for (const chunk of chunksOf(path)) hash.update(chunk)
  const sha256 = hash.digest()
  if (!sha256) throw invalid(path, 'its checksum does not match: it was changed after it was saved')
  return sha256
}

const readManifest = (path: string, sha256: string): Manifest | undefined => {
  const file = path.replace(/\.db$/, '.json')
  if (file === path || !existsSync(file)) return undefined
  const manifest = parseManifest(readFileSync(file, 'utf8'))
  if (manifest && manifest.sha256 !== sha256)
    throw invalid(path, `its checksum is ${sha256}, but ${basename(file)} expects ${manifest.sha256}`)
  return manifest
}

/** Verifies a snapshot file, once in a run. `snapshot status` would not detect a flipped bit. @throws Problem exit 2 */
export const snapshotAt = memoize((path): Snapshot => {
  const handle = open(path)
  try {
    const stat = fstatSync(handle)
    if (!stat.isFile()) throw usage(`${path} is not a file`, { next: CHOOSE })
    const sha256 = verify(path, handle, stat.size)
    return { path, size: stat.size, sha256, modified: stat.mtime, manifest: readManifest(path, sha256) }
  } finally {
    closeSync(handle)
  }
})

/** @throws Problem exit 2 if the snapshot may belong to another cluster, unless --foreign was given */
export const requireSameCluster = (
  { path, manifest }: Snapshot,
  cluster: ClusterSpec,
  foreign: boolean,
): void => {
  if (foreign || manifest?.cluster === cluster.name) return
  if (manifest)
    throw usage(`${path} is a snapshot of the cluster ${manifest.cluster}, not of ${cluster.name}`, {
      next: `to restore the keys of ${manifest.cluster} into ${cluster.name}, add --foreign`,
    })
  throw usage(`${path} has no manifest, so its cluster is unknown`, {
    because: '08-backup writes a manifest next to each snapshot. Other tools do not',
    next: 'put its .json file next to it. Or, if you are sure that it is the right snapshot, add --foreign',
  })
}
