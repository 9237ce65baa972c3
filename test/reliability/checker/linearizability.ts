import { sample } from '../../simulation/random.ts'
import { type Era, eraOf } from './eras.ts'
import { type History, isUnique, mayWrite, type Operation } from './history.ts'

type Value = string | undefined

/**
 * A register's value after an operation, or `impossible`. It ignores revisions, so false revisions cannot hide a fault.
 */
const IMPOSSIBLE = Symbol('impossible')
const after = (state: Value, operation: Operation): Value | typeof IMPOSSIBLE => {
  const { kind, outcome, value, expected, swapped, found } = operation
  if (kind === 'put') return value
  if (kind === 'read') return state === found?.value ? state : IMPOSSIBLE
  if (outcome === 'unknown') return state === expected ? value : state
  if (swapped) return state === expected ? value : IMPOSSIBLE
  return state !== expected && state === found?.value ? state : IMPOSSIBLE
}

/** A call or a return in the list of those not yet placed. */
type Entry = {
  id: number
  operation: Operation
  returned?: Entry
  previous: Entry | undefined
  next: Entry | undefined
}

/** Links all calls and returns by time, calls first. Returns a sentinel head. */
const listOf = (operations: Operation[]): Entry => {
  const entries = operations.flatMap((operation, id) => {
    const returned: Entry = { id, operation, previous: undefined, next: undefined }
    const call: Entry = { id, operation, returned, previous: undefined, next: undefined }
    return [
      { time: operation.call, order: 0, entry: call },
      { time: operation.return, order: 1, entry: returned },
    ]
  })
  entries.sort((a, b) => (a.time === b.time ? a.order - b.order : a.time < b.time ? -1 : 1))
  const head: Entry = { id: -1, operation: operations[0]!, previous: undefined, next: undefined }
  let last = head
  for (const { entry } of entries) {
    entry.previous = last
    last.next = entry
    last = entry
  }
  return head
}

const unlink = (entry: Entry): void => {
  entry.previous!.next = entry.next
  if (entry.next) entry.next.previous = entry.previous
}
const relink = (entry: Entry): void => {
  entry.previous!.next = entry
  if (entry.next) entry.next.previous = entry
}

/**
 * Whether the operations on one key can have happened one after another, each at a moment between its call and its
 * return (Wing and Gong's search with Lowe's memory of what was tried: "Testing for linearizability", 2017). Operations
 * of unknown outcome return at infinity, failed ones must not be there. `undefined` after so many steps. Pure.
 */
export const linearizable = (operations: Operation[], steps: number): boolean | undefined => {
  const head = listOf(operations)
  const placed = new Uint32Array(Math.ceil(operations.length / 32))
  const flip = (id: number) => {
    placed[id >>> 5]! ^= 1 << (id & 31)
  }
  const tried = new Set<string>()
  const stack: { entry: Entry; state: Value }[] = []
  let state: Value
  let entry = head.next
  for (let step = 0; head.next; step++) {
    if (step > steps) return undefined
    if (entry?.returned) {
      const next = after(state, entry.operation)
      if (next !== IMPOSSIBLE) {
        flip(entry.id)
        const seen = `${placed.join()} ${next}`
        if (!tried.has(seen)) {
          tried.add(seen)
          stack.push({ entry, state })
          state = next
          unlink(entry)
          unlink(entry.returned)
          entry = head.next
          continue
        }
        flip(entry.id)
      }
      entry = entry.next
    } else {
      const back = stack.pop()
      if (!back) return false
      state = back.state
      flip(back.entry.id)
      relink(back.entry.returned!)
      relink(back.entry)
      entry = back.entry.next
    }
  }
  return true
}

/** Limits on the searched keys, and on the steps for each key. An unfinished search is reported. */
const KEYS = 200
const STEPS = 300_000

/**
 * Searches an order for a sample of the keys that clients contend for, each on its own (linearizability is a property
 * of single keys: Herlihy and Wing, 1990). Keys older than a restore are left out. Pure.
 */
export const checkSample = (history: History, eras: Era[], seed: number, steps = STEPS): string[] => {
  const keys = new Map<string, Operation[]>()
  for (const operation of [...history.operations, ...lastReads(history)])
    if (operation.key.startsWith(history.prefix) && !isUnique(history.prefix, operation.key))
      keys.set(operation.key, [...(keys.get(operation.key) ?? []), operation])
  const one = [...keys].filter(([, operations]) => inOneEra(operations, eras))
  return sample(one, KEYS, seed).flatMap(([key, operations]) => {
    const found = linearizable(observable(operations), steps)
    if (found) return []
    return found === undefined
      ? [`no order of the operations on ${key} was found in ${steps} steps: nothing is proven`]
      : [`the operations on ${key} can't have happened in any order`]
  })
}

const lastReads = ({ finals, operations }: History): Operation[] => {
  const keys = new Set(operations.map(({ key }) => key))
  return finals.flatMap(({ call, return: until, keys: there, revision }, at) =>
    [...keys].map(key => ({
      client: -1 - at,
      kind: 'read' as const,
      key,
      call,
      return: until,
      outcome: 'ok' as const,
      revision,
      found: there.get(key),
    })),
  )
}

const inOneEra = (operations: Operation[], eras: Era[]): boolean =>
  new Set(operations.flatMap(({ revision }) => (revision === undefined ? [] : [eraOf(eras, revision)])))
    .size < 2

/**
 * Drops failed operations, and unobserved writes of unknown outcome. Those can always be ordered last, and each doubles
 * the search.
 */
const observable = (operations: Operation[]): Operation[] => {
  const seen = new Set(operations.map(({ found }) => found?.value))
  const expected = new Set(operations.filter(mayWrite).map(({ expected }) => expected))
  return operations.filter(
    operation =>
      operation.outcome === 'ok' ||
      (mayWrite(operation) && (seen.has(operation.value) || expected.has(operation.value))),
  )
}
