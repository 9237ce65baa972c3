import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type Advice, failed, refused } from '../../../lib/errors/problem.ts'
import type { Emit } from '../../../lib/output/events.ts'
import { progressMeter } from '../../../lib/output/meter.ts'
import { backupPath } from '../../../lib/resources/local-files.ts'
import { protectOutput, secretWouldBeLogged } from '../../../lib/ssh/sudo.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { replaceFile, writeOnce } from '../../../lib/util/durable.ts'
import { command } from '../../../lib/util/quote.ts'
import { makeUntracked } from '../../../lib/util/untracked.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { dataTimeout } from '../inventory/data-timeout.ts'
import { backupDirectory } from '../inventory/paths.ts'
import type { Manifest } from './manifest.ts'
import { type Snapshot, snapshotHash, trailerOf } from './snapshot.ts'

/** Where a snapshot comes from. `name` labels the progress bar, `place` is like `on etcd1`, and `ifDamaged` is advice. */
type Sender = {
  name: string
  place: string
  ifDamaged: Advice
  send: (write: (bytes: Buffer) => void) => Promise<unknown>
}

const requireSpace = (directory: string, { file, size }: Manifest, place: string): void => {
  const { bavail, bsize } = statfsSync(directory)
  if (bavail * bsize >= size) return
  throw failed(`${directory} has no room for ${file}`, {
    because: `the snapshot has ${size} bytes, and ${bavail * bsize} bytes are free`,
    state: `the snapshot is good and stays ${place}`,
    next: 'free some space or change backup.fetchTo in the inventory, then run the same command again',
  })
}

/**
 * Copies a snapshot to `backup.fetchTo` on this machine, and verifies it on the way. The file gets its name only after
 * it matches the manifest. The manifest is written last.
 * @throws Problem exit 1 if the disk is too full, or if the copy differs; exit 5 if the name has another local file
 */
export const receiveBackup = async (
  cluster: ClusterSpec,
  manifest: Manifest,
  emit: Emit,
  { name, place, ifDamaged, send }: Sender,
): Promise<Snapshot> => {
  const directory = cluster.backup.fetchTo
  makeUntracked(directory)
  const path = join(directory, manifest.file)
  const isKnown = existsSync(path)
  if (isKnown && trailerOf(path) !== manifest.sha256)
    throw refused(`${path} exists, and has another checksum than the backup with that name ${place}`, {
      because: 'a name is used only once, so one of the two files is forged or damaged',
      state: 'the local file is unchanged',
      next: [
        'restore the local file by its path. Or move it away, then run the same command again:',
        command`mv ${path} ${backupPath(path)}`,
      ],
    })
  requireSpace(directory, manifest, place)
  const part = `${path}.part`
  rmSync(part, { force: true })
  const handle = openSync(part, 'wx', 0o600)
  const { size, sha256 } = manifest
  const hash = snapshotHash(size)
  const showProgress = progressMeter(emit, name, 'fetch', size)
  const damaged = (because: string) =>
    failed(`The copy of ${manifest.file} is damaged`, {
      because,
      state: `the copy was deleted. The snapshot stays ${place}`,
      next: ifDamaged,
    })
  let received = 0
  const write = (bytes: Buffer) => {
    received += bytes.length
    if (received > size) throw damaged(`it is larger than the ${size} bytes in its manifest`)
    hash.update(bytes)
    writeFileSync(handle, bytes)
    showProgress(received)
  }
  try {
    await send(write)
    if (received < size) throw damaged(`${received} of ${size} bytes arrived`)
    if (hash.digest() !== sha256) throw damaged('its checksum does not match')
    fsyncSync(handle)
    renameSync(part, path)
  } finally {
    closeSync(handle)
    rmSync(part, { force: true })
  }
  const writeManifest = isKnown ? writeOnce : replaceFile
  writeManifest(path.replace(/db$/, 'json'), `${JSON.stringify(manifest)}\n`, 0o600)
  return { path, size, sha256, modified: new Date(manifest.at), manifest }
}

/** `receiveBackup` for a file on a member. */
export const fetchBackup = (
  host: Host,
  manifest: Manifest,
  emit: Emit,
  from = `${backupDirectory(host.cluster)}/${manifest.file}`,
): Promise<Snapshot> =>
  receiveBackup(host.cluster, manifest, emit, {
    name: host.name,
    place: `on ${manifest.member}`,
    ifDamaged: 'run the same command again. If it fails again, use another backup',
    send: stdout => {
      if (host.sudoLogs?.output) throw secretWouldBeLogged(host, protectOutput(host))
      // The dd of old Rust coreutils drops its last bytes in a pipe.
      return host.$({ ...dataTimeout(host.cluster), stdout })`cat ${from}`
    },
  })
