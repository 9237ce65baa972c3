import { basename, dirname, join } from 'node:path'
import type { Entry, FileSystem, Status } from './disk.ts'

type Node = Status & { read: () => Buffer }

/** Keeps all changes in memory, and reads the other files from `base`. */
export const overlay = (base: FileSystem): FileSystem => {
  /** By directory and name. Null is a removed path. */
  const changes = new Map<string, Map<string, Node | null>>()

  const set = (path: string, node: Node | null): void =>
    void changes.getOrInsert(dirname(path), new Map()).set(basename(path), node)

  const find = (path: string): Node | undefined => {
    const changed = changes.get(dirname(path))?.get(basename(path))
    if (changed !== undefined) return changed ?? undefined
    const status = base.stat(path)
    return status && { ...status, read: () => base.read(path) }
  }

  const get = (path: string): Node => {
    const node = find(path)
    if (node) return node
    throw Object.assign(new Error(`ENOENT: no such file or directory, ${path}`), { code: 'ENOENT' })
  }

  const list = (directory: string): Entry[] => {
    const changed = changes.get(directory) ?? new Map<string, Node | null>()
    const written = [...changed].flatMap(([name, node]): Entry | [] =>
      node ? { name, type: node.isDirectory ? 'directory' : 'file' } : [],
    )
    return [...base.list(directory).filter(({ name }) => !changed.has(name)), ...written]
  }

  const namesIn = (path: string): string[] =>
    find(path)?.isDirectory ? list(path).map(({ name }) => name) : []

  const copy = (from: string, to: string): void => {
    set(to, find(from) ?? null)
    for (const name of namesIn(from)) copy(join(from, name), join(to, name))
  }

  const remove = (path: string): void => {
    for (const name of namesIn(path)) remove(join(path, name))
    set(path, null)
  }

  return {
    stat: find,
    read: path => get(path).read(),
    list,
    write: (path, content, mode) =>
      set(path, { isDirectory: false, mode, modified: Date.now(), read: () => Buffer.from(content) }),
    makeDirectory: (path, mode) =>
      set(path, { isDirectory: true, mode, modified: Date.now(), read: () => base.read(path) }),
    chmod: (path, mode) => set(path, { ...get(path), mode }),
    move: (from, to) => {
      copy(from, to)
      remove(from)
    },
    remove,
  }
}
