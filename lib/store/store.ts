import { dirname, join } from 'node:path'
import { attempt } from '../util/functions.ts'
import { disk, type Entry, type FileSystem, type Status } from './disk.ts'
import { overlay } from './overlay.ts'

/**
 * The files that a cluster keeps on the operator's machine, such as its keys. All paths are absolute.
 * Each change needs the cluster's lock, is durable, and ends the cache. In a dry run, it goes to memory.
 */
export type Store = Pick<FileSystem, 'stat' | 'read' | 'list' | 'move'> & {
  /** Like `existsSync`, it is also false if a directory above the path cannot be searched. */
  exists: (path: string) => boolean
  /** Undefined unless the file `exists`. */
  textOf: (path: string) => string | undefined
  /** All that is below a directory, except directories. It follows links to directories. Each name is a relative path. */
  filesBelow: (directory: string) => Entry[]
  /** Caches what `compute` makes of these files. Callers must not change it. */
  cached: <T>(key: string, compute: () => T) => T

  /** False if a change would throw. */
  isWritable: () => boolean
  /** Replaces a file atomically. The default mode is 0600. Like `move`, it creates missing directories with mode 0700. */
  write: (path: string, content: string | Buffer, mode?: number) => void
  /** Like `write`, but keeps an existing file. */
  writeOnce: Store['write']
  /** Removes a file or a directory. A missing path needs no lock. */
  remove: (path: string) => void
  /** Creates a directory that git ignores, wherever it is. An existing .gitignore stays. */
  makeUntracked: (directory: string) => void
  /** Gives a directory the mode 0700. */
  makePrivate: (directory: string) => void
  /** A copy whose changes stay in its own memory, to try them before they are made. */
  draft: () => Store
}

type Cache = Map<string, unknown>

/** `obstacle` returns why the files must not change now. `cache` may return a new map at any time. */
export const createStore = (
  files: FileSystem,
  obstacle: () => Error | undefined,
  cache: () => Cache,
): Store => {
  const statOrNothing = (path: string): Status | undefined => attempt(() => files.stat(path))
  const exists = (path: string): boolean => statOrNothing(path) !== undefined

  const filesBelow = (directory: string, prefix = ''): Entry[] =>
    files.list(directory).flatMap(({ name, type }) => {
      const path = `${directory}/${name}`
      const isDirectory = type === 'directory' || (type === 'link' && statOrNothing(path)?.isDirectory)
      return isDirectory ? filesBelow(path, `${prefix}${name}/`) : { name: prefix + name, type }
    })

  const makeParents = (path: string): void => {
    const parent = dirname(path)
    if (exists(parent)) return
    makeParents(parent)
    files.makeDirectory(parent, 0o700)
  }

  const change = (path: string, work: () => void): void => {
    const error = obstacle()
    if (error) throw error
    cache().clear()
    makeParents(path)
    work()
  }

  const write: Store['write'] = (path, content, mode = 0o600) =>
    change(path, () => files.write(path, content, mode))

  const writeOnce: Store['write'] = (path, content, mode) => {
    if (!exists(path)) write(path, content, mode)
  }

  return {
    stat: files.stat,
    read: files.read,
    list: files.list,
    exists,
    textOf: path => (exists(path) ? String(files.read(path)) : undefined),
    filesBelow: directory => filesBelow(directory),
    cached: <T>(key: string, compute: () => T) => cache().getOrInsertComputed(key, compute) as T,

    isWritable: () => !obstacle(),
    write,
    writeOnce,
    move: (from, to) => change(to, () => files.move(from, to)),
    remove: path => {
      if (exists(path)) change(path, () => files.remove(path))
    },
    makeUntracked: directory => writeOnce(join(directory, '.gitignore'), '*\n'),
    makePrivate: directory => change(directory, () => files.chmod(directory, 0o700)),
    draft: () => {
      const own: Cache = new Map()
      return createStore(
        overlay(files),
        () => undefined,
        () => own,
      )
    },
  }
}

/** For code that has no run, and so no lock. It caches nothing. */
export const READ_ONLY_STORE: Store = createStore(
  disk,
  () => new Error('only a run that has the lock can change the files of a cluster'),
  () => new Map(),
)
