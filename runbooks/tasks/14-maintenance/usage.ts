import { failed, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Table } from '../../../lib/output/table.ts'
import { lastLines } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { bytes, linesOf, truncate } from '../../../lib/util/text.ts'
import { turnOnCompaction } from '../../etcd/cluster/compaction.ts'
import { slowCount, valuesThatFit } from '../../etcd/cluster/large-reads.ts'
import { inspect, type Member, serving } from '../../etcd/cluster/state.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { leaderLast } from '../../etcd/service/restart.ts'

/** `size` is the bytes of the current keys and values. `prefix` has \xNN escapes, and is empty for all keys together. */
export type Usage = { prefix: string; size: number; keys: number; isRest?: true }

const ROWS = 10
/** Characters of a full bar. */
const BAR = 16
/** Bytes. Even if the next values are much larger than the last, a page is never larger than its database. */
const SMALL_DATABASE = 1e9
/** Characters. A streamed answer has no limit of its own. The sizes come last, and take at most 1 MB. */
const MAX_PRINTED = 2e6

/** --usage: reads all keys on one follower, and shows what fills its database. */
export async function showUsage({ cluster, check, report, table, suggest }: Run) {
  const [member] = leaderLast(serving(await inspect(cluster)))
  if (!member)
    throw refused('No member serves, so the keys cannot be read', { next: runbookCommand('status') })
  const { size, used } = member.status!
  await report(slowCount(member))
  const usage = readUsage(member)
  await check(
    `Read the size of each key on ${member.name}`,
    usage.then(() => undefined),
  )
  table(usageTable(await usage, { size, used }))
  suggest([
    turnOnCompaction(cluster),
    'to free space, see “mvcc: database space exceeded” in docs/troubleshooting.md',
  ])
}

async function readUsage(member: Member): Promise<Usage[]> {
  const { cluster, name, status, etcdctl } = member
  // etcd and etcdctl each hold several copies of a page.
  const pageSize = Math.min(status!.used < SMALL_DATABASE ? 10_000 : 1000, await valuesThatFit([member], 8))
  let printed = ''
  const stdout = (chunk: Buffer) => {
    printed = (printed + chunk).slice(-MAX_PRINTED)
    // The last line may be incomplete.
    const line = printed.slice(-200).split('\n').at(-2)
    if (line?.startsWith('read ')) cluster.showProgress(line)
  }
  const output = await member.$({ ...dataTimeout(cluster), nothrow: true, stdout })`
    prefix_sizes ${pageSize} ${etcdctl}`
  const all = parseUsage(printed)
  if (all.some(({ prefix }) => !prefix)) return all
  throw failed(`Cannot read all keys on ${name}`, {
    output: lastLines(output),
    next: runbookCommand('status'),
  })
}

/** Reads the output of `prefix_sizes`, which has the largest prefixes first. */
export const parseUsage = (text: string): Usage[] =>
  linesOf(text).flatMap(line => {
    const [, size, keys, prefix = ''] = /^(\d+) (\d+)(?: (\S+))?$/.exec(line) ?? []
    return size ? { prefix, size: Number(size), keys: Number(keys) } : []
  })

/** The keys of `whole` that are in none of its `parts`. */
const restOf = (whole: Usage, parts: Usage[]): Usage => {
  const left = (of: 'size' | 'keys') => parts.reduce((sum, part) => sum - part[of], whole[of])
  return { prefix: whole.prefix, size: left('size'), keys: left('keys'), isRest: true }
}

/**
 * Prefixes that do not overlap, the largest first. A prefix with a quarter of all bytes gives way to the prefixes in it,
 * down to the first level that has a choice: `/registry/events/`, but not each of its namespaces.
 */
export function largestPrefixes(all: Usage[]): Usage[] {
  const total = all.find(({ prefix }) => !prefix)!.size
  const childrenOf = ({ prefix }: Pick<Usage, 'prefix'>) =>
    all.filter(one => one.prefix.startsWith(prefix) && /^\/*[^/]+\/?$/.test(one.prefix.slice(prefix.length)))
  const split = (parent: Usage): Usage[] => {
    const children = parent.prefix.endsWith('/') ? childrenOf(parent) : []
    // Many small prefixes, such as one for each order, would explain nothing.
    const shown = children.slice(0, ROWS).reduce((sum, { size }) => sum + size, 0)
    if (parent.size < total / 4 || shown < parent.size / 2) return [parent]
    if (children[0]!.keys === parent.keys) return split(children[0]!)
    const rest = restOf(parent, children)
    return rest.keys > 0 ? [...children, rest] : children
  }
  const prefixes = childrenOf({ prefix: '' }).flatMap(split)
  return prefixes.sort((a, b) => b.size - a.size).slice(0, ROWS)
}

const readable = (prefix: string) => {
  const raw = prefix.replace(/\\x(..)/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
  const text = Buffer.from(raw, 'latin1').toString()
  return truncate(/[\p{C}\uFFFD]/u.test(text) ? prefix : text, 40)
}

/** The rows add up to the size of the database file. `used` is the part of it that is not free. */
export function usageTable(all: Usage[], { size, used }: { size: number; used: number }): Table {
  const total = all.find(({ prefix }) => !prefix)!
  const prefixes = largestPrefixes(all)
  const rest = restOf(total, prefixes)
  // Clients may have written since the sizes were read.
  const whole = Math.max(size, total.size, 1)
  const row = (name: string, part: number, keys?: number) => {
    const bar = '█'.repeat(Math.round((BAR * part) / whole)).padEnd(BAR, '░')
    return [name, String(keys ?? '–'), bytes(part), `${Math.round((100 * part) / whole)} %`, bar]
  }
  return {
    columns: ['prefix', 'keys', 'size', 'share', 'of the database'],
    rows: [
      ...prefixes.map(one =>
        row(`${one.isRest ? 'rest of ' : ''}${readable(one.prefix)}`, one.size, one.keys),
      ),
      ...(rest.keys > 0 ? [row('other keys', rest.size, rest.keys)] : []),
      row('old revisions and overhead', Math.max(0, used - total.size)),
      row('free space', Math.max(0, size - used)),
    ],
    optional: ['of the database'],
  }
}
