import {
  chmodSync,
  type Dirent,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { replaceFile, sync } from '../util/durable.ts'

/** `mode` has only the permissions. `modified` is in milliseconds. */
export type Status = { isDirectory: boolean; mode: number; modified: number }
export type Entry = { name: string; type: 'file' | 'directory' | 'link' | 'other' }

/** Where a store keeps its files. All paths are absolute. */
export type FileSystem = {
  /** Follows links. Undefined if the path does not exist. */
  stat: (path: string) => Status | undefined
  read: (path: string) => Buffer
  /** Empty if the directory does not exist. */
  list: (directory: string) => Entry[]
  write: (path: string, content: string | Buffer, mode: number) => void
  makeDirectory: (path: string, mode: number) => void
  chmod: (path: string, mode: number) => void
  move: (from: string, to: string) => void
  /** Also removes a directory with its files. */
  remove: (path: string) => void
}

const typeOf = (entry: Dirent): Entry['type'] => {
  if (entry.isFile()) return 'file'
  if (entry.isDirectory()) return 'directory'
  return entry.isSymbolicLink() ? 'link' : 'other'
}

/** Each change is durable when its function returns. */
export const disk: FileSystem = {
  stat: path => {
    const found = statSync(path, { throwIfNoEntry: false })
    return found && { isDirectory: found.isDirectory(), mode: found.mode & 0o777, modified: found.mtimeMs }
  },
  read: path => readFileSync(path),
  list: directory =>
    existsSync(directory)
      ? readdirSync(directory, { withFileTypes: true }).map(one => ({ name: one.name, type: typeOf(one) }))
      : [],
  write: replaceFile,
  makeDirectory: (path, mode) => {
    // The run on another cluster can create the same parent at the same time.
    mkdirSync(path, { recursive: true, mode })
    sync(dirname(path))
  },
  chmod: (path, mode) => {
    chmodSync(path, mode)
    sync(path)
  },
  move: (from, to) => {
    renameSync(from, to)
    for (const directory of new Set([dirname(to), dirname(from)])) sync(directory)
  },
  remove: path => {
    rmSync(path, { recursive: true, force: true })
    sync(dirname(path))
  },
}
