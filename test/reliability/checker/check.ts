import { erasOf } from './eras.ts'
import type { History } from './history.ts'
import { checkSample } from './linearizability.ts'
import { checkSet } from './lost-writes.ts'
import { checkOrder, checkReads, checkVersions } from './revisions.ts'
import { checkWatches } from './watches.ts'
import { learn, sightingsIn, type Write } from './writes.ts'

/** The number of faults of each kind to print. The rest are counted. */
const MOST = 8

const few = (violations: string[]): string[] =>
  violations.length > MOST
    ? [...violations.slice(0, MOST), `… and ${violations.length - MOST} more like these`]
    : violations

const byKey = (writes: Write[]): Map<string, Write[]> => {
  const keys = new Map<string, Write[]>()
  for (const write of writes) {
    const of = keys.get(write.key)
    if (of) of.push(write)
    else keys.set(write.key, [write])
  }
  return keys
}

/** The check that found a fault. */
type Layer = 'set' | 'revisions' | 'search'

/**
 * Runs three independent checks. Returns the faults of each, and the number of lost writes. `seed` selects the keys to
 * search.
 */
export const layersOf = (history: History, seed: number): Record<Layer, string[]> & { lost: number } => {
  const { eras, violations } = erasOf(history)
  const set = checkSet(history, eras)
  const sightings = sightingsIn(history)
  const { writes, violations: learned } = learn(history, sightings)
  const keys = byKey(writes)
  return {
    lost: set.lost,
    set: set.violations,
    revisions: [
      ...few(violations),
      ...few(learned),
      ...few(checkOrder(history.operations, writes)),
      ...few(checkReads(history, keys, eras)),
      ...few(checkVersions(history.operations, keys, sightings, eras)),
      ...few(checkWatches(history.watches, writes, eras)),
    ],
    search: checkSample(history, eras, seed),
  }
}

/** The combined result of all checks. */
export const check = (history: History, seed = 1): { violations: string[]; lost: number } => {
  const { lost, set, revisions, search } = layersOf(history, seed)
  return { lost, violations: [...few(set), ...revisions, ...few(search)] }
}
