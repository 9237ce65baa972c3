import { randomBytes } from 'node:crypto'
import { closeSync, existsSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** Calls fsync(2) on a file or directory. */
export const sync = (path: string): void => {
  const handle = openSync(path, 'r')
  try {
    fsyncSync(handle)
  } finally {
    closeSync(handle)
  }
}

/** Writes a file atomically and durably. */
export const replaceFile = (path: string, content: string | Buffer, mode: number): void => {
  const part = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString('hex')}.part`)
  try {
    writeFileSync(part, content, { flag: 'wx', mode })
    sync(part)
    renameSync(part, path)
  } finally {
    rmSync(part, { force: true })
    sync(dirname(path))
  }
}

/** Like `replaceFile`, but keeps an existing file. The cluster lock prevents a race between runs. */
export const writeOnce = (path: string, content: string | Buffer, mode: number): void => {
  if (!existsSync(path)) replaceFile(path, content, mode)
}
