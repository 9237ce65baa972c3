import { type Era, eraOf } from './eras.ts'
import { type History, isOurs, mayWrite, type Operation } from './history.ts'
import type { Sighting, Write } from './writes.ts'

/** An operation with the revision it was done at. */
type Placed = { operation: Operation; revision: number; writes: boolean }

/** Checks that revisions respect real-time order (etcd docs, "KV API guarantees", strict serializability). */
export const checkOrder = (operations: Operation[], writes: Write[]): string[] => {
  const placed: Placed[] = [
    ...writes.map(({ operation, revision }) => ({ operation, revision, writes: true })),
    ...operations.flatMap(operation =>
      operation.outcome === 'ok' && operation.revision !== undefined && !mayWrite(operation)
        ? [{ operation, revision: operation.revision, writes: false }]
        : [],
    ),
  ]
  const calls = placed.toSorted((a, b) => a.operation.call - b.operation.call)
  const returns = placed.toSorted((a, b) => a.operation.return - b.operation.return)
  const violations: string[] = []
  let seen = 0
  let at = 0
  for (const { operation, revision, writes } of calls) {
    for (; at < returns.length && returns[at]!.operation.return < operation.call; at++)
      seen = Math.max(seen, returns[at]!.revision)
    if (writes ? revision <= seen : revision < seen)
      violations.push(
        `${operation.key} was ${writes ? 'written' : 'read'} at revision ${revision} by client ${operation.client} after revision ${seen} had been seen`,
      )
  }
  return violations
}

/**
 * A key's version grows by one with each write, and it keeps the revision that made it: nothing of the load is ever
 * deleted. Only writes whose outcome is unknown can have come between. Keys older than a restore are left out. Pure.
 */
export const checkVersions = (
  operations: Operation[],
  writes: Map<string, Write[]>,
  sightings: Sighting[],
  eras: Era[],
): string[] => {
  const unseen = new Map<string, number>()
  for (const operation of operations)
    if (operation.outcome === 'unknown' && mayWrite(operation))
      unseen.set(operation.key, (unseen.get(operation.key) ?? 0) + 1)
  for (const [key, known] of writes)
    unseen.set(
      key,
      (unseen.get(key) ?? 0) - known.filter(({ operation }) => operation.outcome === 'unknown').length,
    )
  const violations = new Set<string>()
  for (const { key, found, by } of sightings) {
    const known = writes.get(key) ?? []
    if (spans(known, eras) || eraOf(eras, found.modified) !== eraOf(eras, known[0]?.revision ?? 0)) continue
    const rank = known.filter(({ revision }) => revision <= found.modified).length
    const more = found.version - rank
    const possible = unseen.get(key) ?? 0
    const first = known[0]?.revision ?? found.created
    if (more < 0 || more > possible)
      violations.add(
        `${by} found version ${found.version} of ${key} at revision ${found.modified}, after ${rank} writes`,
      )
    if (!possible && found.created !== first)
      violations.add(
        `${by} found ${key} created at revision ${found.created}, and its first write was ${first}`,
      )
  }
  return [...violations]
}

/** Whether writes of several eras are among them. */
const spans = (writes: Write[], eras: Era[]): boolean =>
  eraOf(eras, writes[0]?.revision ?? 0) !== eraOf(eras, writes.at(-1)?.revision ?? 0)

/** The last write up to a revision; they are sorted. */
const lastUntil = (writes: Write[], revision: number): Write | undefined =>
  writes.findLast(write => write.revision <= revision)

/**
 * Every read finds the last write up to its revision. What a restore brought back is found until the key is written
 * again. `writes` are all that are known, of all keys, in order. Pure.
 */
export const checkReads = (
  { prefix, operations, finals }: History,
  writes: Map<string, Write[]>,
  eras: Era[],
): string[] => {
  const reads = operations.filter(
    operation => operation.outcome === 'ok' && !mayWrite(operation) && isOurs(prefix, operation.key),
  )
  const last = finals.flatMap(({ member, keys, revision }) =>
    [...writes.keys()].map(key => ({
      key,
      found: keys.get(key),
      revision,
      by: `the last read of ${member}`,
    })),
  )
  const all = [...reads.map(read => ({ ...read, by: `client ${read.client}` })), ...last]
  return all.flatMap(read => wrong(read, writes.get(read.key) ?? [], eras) ?? [])
}

type Read = Pick<Operation, 'key' | 'found' | 'revision'> & { by: string }

const wrong = ({ key, found, revision = 0, by }: Read, writes: Write[], eras: Era[]): string | undefined => {
  const era = eraOf(eras, revision)
  const expected = lastUntil(
    writes.filter(write => eraOf(eras, write.revision) === era),
    revision,
  )
  const what = `${by} read ${key} at revision ${revision}`
  if (found && found.modified > revision) return `${what} and found the later revision ${found.modified}`
  if (!expected || expected.revision === found?.modified) return undefined
  return `${what} and found ${found ? `that of revision ${found.modified}` : 'nothing'} instead of that of ${expected.revision}`
}
