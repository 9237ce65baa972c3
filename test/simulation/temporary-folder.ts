import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const folders: string[] = []
process.on('exit', () => {
  for (const folder of folders) rmSync(folder, { recursive: true, force: true, maxRetries: 2 })
})

/** A new, empty folder. It is removed when the process exits: in an `after` hook, a shell may still write to it. */
export const temporaryFolder = (): string => {
  const folder = mkdtempSync(join(tmpdir(), 'unit-'))
  folders.push(folder)
  return folder
}

/** The permissions in octal, such as `600`. */
export const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8)
