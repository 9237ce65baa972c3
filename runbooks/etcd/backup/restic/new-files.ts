import { lstatSync, mkdirSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { failed, Problem, usage } from '../../../../lib/errors/problem.ts'
import { sync } from '../../../../lib/util/durable.ts'
import { attempt } from '../../../../lib/util/functions.ts'

// Creates local files next to the inventory: all of them or none, and never in place of another file.

export type NewFile = { path: string; text: string; mode: number; about: string }

export const NOTHING_WRITTEN = 'no file was written'

/** A path for a message. */
export const shown = (path: string): string =>
  relative('.', path).startsWith('..') ? path : relative('.', path)

const exists = (path: string): boolean => attempt(() => lstatSync(path)) !== undefined

/** @throws Problem exit 2 for a broken link, whose target may be on a disk that is not mounted */
export const isMissing = (path: string): boolean => {
  if (!exists(path)) return true
  if (attempt(() => statSync(path))) return false
  throw usage(`${shown(path)} is a link to a missing file`, { next: 'restore that file, or remove the link' })
}

const missingDirectories = (path: string): string[] =>
  exists(path) ? [] : [...missingDirectories(dirname(path)), path]

/** Creates the files in their order. If that fails or `verify` throws, it removes all that it has created. */
export const createFiles = (files: NewFile[], verify = () => {}): void => {
  using undo = new DisposableStack()
  let current = ''
  try {
    for (const { path, text, mode } of files) {
      current = path
      for (const directory of missingDirectories(dirname(path))) {
        mkdirSync(directory, 0o700)
        undo.defer(() => rmdirSync(directory))
      }
      // `wx` also refuses a link. The file is ours before the write, which a full disk can stop.
      writeFileSync(path, '', { flag: 'wx', mode })
      undo.defer(() => rmSync(path))
      writeFileSync(path, text, { flush: true })
      sync(dirname(path))
    }
    verify()
  } catch (error) {
    if (error instanceof Problem) throw error
    throw failed(`Cannot create ${shown(current)} (${(error as NodeJS.ErrnoException).code})`, {
      state: NOTHING_WRITTEN,
      next: `check the owner, the mode and the free space of ${dirname(current)}, then run this again`,
    })
  }
  undo.move()
}
