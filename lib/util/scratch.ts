import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** A private directory that is removed when the process exits. */
export const scratchDirectory = (): string => {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-runbooks-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  return directory
}
