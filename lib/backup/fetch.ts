import { createHash } from 'node:crypto'
import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import type { Host } from '../core/host.ts'
import { failed } from '../errors/problem.ts'
import { backupDirectory } from '../inventory/paths.ts'
import type { Emit } from '../output/events.ts'
import { replaceFile } from '../system/local-files.ts'
import type { Manifest } from './manifest.ts'
import { CHUNK } from './snapshot.ts'

/** Seconds to transfer one chunk over a slow line. */
export const CHUNK_TIMEOUT = 600

const requireSpace = (directory: string, { file, size, member }: Manifest): void => {
  const { bavail, bsize } = statfsSync(directory)
  if (bavail * bsize >= size) return
  throw failed(`${directory} has no room for ${file}`, {
    because: `the snapshot has ${size} bytes, and ${bavail * bsize} bytes are free`,
    state: `the snapshot is good and stays on ${member}`,
    next: 'free some space or change backup.fetchTo in the inventory, then run the same command again',
  })
}

/**
 * Copies a snapshot in chunks to `backup.fetchTo` on this machine, and returns its path. The file gets its name only after
 * it matches the manifest. The manifest is written last.
 * @throws Problem exit 1 if the disk is too full, or if the copy differs
 */
export const fetchBackup = async (
  host: Host,
  manifest: Manifest,
  emit: Emit,
  from = `${backupDirectory(host.cluster)}/${manifest.file}`,
): Promise<string> => {
  const directory = host.cluster.backup.fetchTo
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  requireSpace(directory, manifest)
  const path = join(directory, manifest.file)
  const part = `${path}.part`
  rmSync(part, { force: true })
  const handle = openSync(part, 'wx', 0o600)
  const hash = createHash('sha256')
  let size = 0
  try {
    for (let index = 0; index * CHUNK < manifest.size; index++) {
      const percent = Math.floor((100 * size) / manifest.size)
      if (index) emit({ event: 'output', host: host.name, line: `${percent} % of ${manifest.size} bytes` })
      const { stdout } = await host.$({ timeout: CHUNK_TIMEOUT })`print_chunk ${from} ${CHUNK} ${index}`
      const chunk = Buffer.from(stdout, 'base64')
      hash.update(chunk)
      writeFileSync(handle, chunk)
      size += chunk.length
    }
    const sha256 = hash.digest('hex')
    if (size !== manifest.size || sha256 !== manifest.sha256)
      throw failed(`The copy of ${manifest.file} is damaged`, {
        because: `${size} of ${manifest.size} bytes arrived, with sha256 ${sha256} instead of ${manifest.sha256}`,
        state: `the copy was deleted. The snapshot stays on ${manifest.member}`,
        next: `run the same command again. If it fails again, check the disk of ${host.name}`,
      })
    fsyncSync(handle)
    renameSync(part, path)
  } finally {
    closeSync(handle)
    rmSync(part, { force: true })
  }
  replaceFile(path.replace(/db$/, 'json'), `${JSON.stringify(manifest)}\n`, 0o600)
  return path
}
