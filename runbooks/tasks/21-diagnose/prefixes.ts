import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import type { MemberLoad } from './members.ts'

// The key prefixes of the last writes. A watch from an earlier revision shows them.

/** `writes` and `bytes` are its shares of the last writes, from 0 to 1. `prefix` is empty for keys without a slash. */
export type PrefixLoad = { prefix: string; writes: number; bytes: number }

/** etcd holds all events of such a watch in memory. */
const MOST = { revisions: 1000, keys: 5000, bytes: 4e6 }

/** `/billing/` for level 1, and `/billing/orders/` for level 2. The name of a key is never a part of it. */
const prefixOf = (key: string, level: 1 | 2) =>
  (level === 1 ? /^\/?[^/]+\// : /^\/?[^/]+\/[^/]+\//).exec(key)?.[0] ?? ''

/** Reads the output of `written_keys`. A prefix gives way to a prefix in it that has most of its writes. */
export function parsePrefixes(text: string): PrefixLoad[] {
  const writes = linesOf(text).flatMap(line => {
    const [, size, key] = /^(\d{1,9}) ([\w+/=]{1,200})$/.exec(line) ?? []
    return key ? { size: Number(size), key: Buffer.from(key, 'base64').toString() } : []
  })
  const sizeOf = (some: typeof writes) => some.reduce((sum, { size }) => sum + size, 0)
  const groups = [...Map.groupBy(writes, ({ key }) => prefixOf(key, 1))].flatMap(([prefix, all]) => {
    const main = [...Map.groupBy(all, ({ key }) => prefixOf(key, 2))].find(
      ([inner, some]) => inner && some.length > all.length / 2,
    )
    const rest = all.filter(({ key }) => !main || !key.startsWith(main[0]))
    return [...(main ? [main] : []), ...(rest.length ? [[prefix, rest] as const] : [])]
  })
  return groups
    .map(([prefix, some]) => ({
      prefix,
      writes: some.length / writes.length,
      bytes: sizeOf(some) / (sizeOf(writes) || 1),
    }))
    .sort((a, b) => b.writes + b.bytes - a.writes - a.bytes)
}

/** Empty without writes. Undefined if the prefixes could not be read, or if that would cost etcd too much memory. */
export async function readPrefixes({ host, perSecond, seconds, revision }: MemberLoad) {
  if (perSecond.revision <= 0) return []
  const fits = (most: number, rate: number) => (most * perSecond.revision) / rate
  const revisions = Math.floor(
    Math.min(
      MOST.revisions,
      Math.round(perSecond.revision * seconds),
      fits(MOST.keys, perSecond.changedKeys),
      fits(MOST.bytes, perSecond.putBytes),
    ),
  )
  if (!(revisions >= 1)) return
  const { text = '' } = await host.tryOutput(sh`written_keys ${Math.max(1, revision - revisions + 1)}`)
  const prefixes = parsePrefixes(text)
  return prefixes.length ? prefixes : undefined
}
