import { existsSync, readFileSync, statSync } from 'node:fs'
import { type Details, Problem, usage } from '../errors/problem.ts'
import { command } from '../util/quote.ts'

/** The problem for a local file that cannot be read. Rethrows errors that are not from the file system. */
export const unreadable = (error: unknown, path: string, details: Details): Problem => {
  const { code } = error as NodeJS.ErrnoException
  if (error instanceof Problem || !code) throw error
  return usage(`${path} ${code === 'ENOENT' ? 'is missing' : `cannot be read (${code})`}`, details)
}

/** Whether only the owner can access a file or directory. */
export const isPrivate = ({ mode }: { mode: number }): boolean => (mode & 0o077) === 0

/** @throws Problem exit 2 if other users can read this secret file */
export const requirePrivate = (
  path: string,
  because: string,
  status: { mode: number } = statSync(path),
): void => {
  if (isPrivate(status)) return
  const mode = (status.mode & 0o777).toString(8).padStart(4, '0')
  throw usage(`${path} can be read by others (mode ${mode})`, {
    because,
    next: [
      command`chmod 600 ${path}`,
      mode === '0777' &&
        'In WSL, that has no effect on a Windows drive. Move the directory to your Linux home.',
    ],
  })
}

/** Undefined if the file does not exist. */
export const textOf = (path: string): string | undefined =>
  existsSync(path) ? readFileSync(path, 'utf8') : undefined

/** A timestamped path for the old version of a file or directory. */
export const backupPath = (path: string): string =>
  `${path}.before-${new Date().toISOString().replace(/[-:.]/g, '')}`
