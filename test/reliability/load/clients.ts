import { setTimeout as sleep } from 'node:timers/promises'
import { hotKey, type Operation, uniqueKey } from '../checker/history.ts'
import type { Client } from './endpoints.ts'
import { NotDone } from './gateway.ts'
import { compareAndSwap, firstOf, put, type RangeAnswer, range, revisionOf, type TxnAnswer } from './kv.ts'

/** What all clients of a load share. */
export type Shared = {
  operations: Operation[]
  random: () => number
  /** Longest wait for an answer, ms. */
  timeout: number
  stopped: () => boolean
  /** The prefix of all keys of this load. */
  prefix: string
  /** The next free number: of a client, a key, a value. */
  next: () => number
}

/** Runs an operation, and records its outcome. */
const attempt = async (
  { operations }: Shared,
  start: Pick<Operation, 'client' | 'kind' | 'key' | 'value' | 'expected'>,
  perform: () => Promise<Partial<Operation>>,
): Promise<Operation> => {
  const operation: Operation = {
    ...start,
    call: performance.now(),
    return: Number.POSITIVE_INFINITY,
    outcome: 'unknown',
  }
  try {
    Object.assign(operation, await perform(), { outcome: 'ok', return: performance.now() })
  } catch (error) {
    if (error instanceof NotDone) Object.assign(operation, { outcome: 'fail', return: performance.now() })
  }
  if (operation.kind !== 'read' || operation.outcome === 'ok') operations.push(operation)
  return operation
}

/** A client's next action. */
type Act = (client: number) => Promise<Operation>

const putting = (shared: Shared, way: Client, key: string, value: string): Act => {
  const options = { timeout: shared.timeout }
  return client =>
    attempt(shared, { client, kind: 'put', key, value }, async () => ({
      revision: revisionOf((await way(put(key, value), options)) as RangeAnswer),
    }))
}

const reading = (shared: Shared, way: Client, key: string): Act => {
  const options = { timeout: shared.timeout }
  return client =>
    attempt(shared, { client, kind: 'read', key }, async () => {
      const answer = (await way(range(key), options)) as RangeAnswer
      return { revision: revisionOf(answer), found: firstOf(answer) }
    })
}

const swapping = (shared: Shared, way: Client, key: string, expected: string, value: string): Act => {
  const options = { timeout: shared.timeout }
  return client =>
    attempt(shared, { client, kind: 'cas', key, expected, value }, async () => {
      const answer = (await way(compareAndSwap(key, expected, value), options)) as TxnAnswer
      const read = answer.responses?.[0]?.response_range
      return {
        revision: revisionOf(answer),
        swapped: answer.succeeded === true,
        ...(read && { found: firstOf(read) }),
      }
    })
}

/** The pause after a failure, in ms. It prevents spinning, but must not inflate gaps. */
const PAUSE = 25

/** Runs a client at a limited rate until it is stopped. After an unknown outcome, the client gets a new number. */
const keepOn = async (shared: Shared, perSecond: number, choose: () => Act): Promise<void> => {
  const period = 1000 / perSecond
  let client = shared.next()
  let due = performance.now() + shared.random() * period
  while (!shared.stopped()) {
    await sleep(Math.max(0, due - performance.now()))
    const { outcome } = await choose()(client)
    if (outcome === 'unknown') client = shared.next()
    due = Math.max(due + period, performance.now() + (outcome === 'ok' ? 0 : PAUSE))
  }
}

/** Writes a new key in each attempt, so a retry never hides a lost write. */
export const writer = (shared: Shared, way: Client, perSecond: number): Promise<void> =>
  keepOn(shared, perSecond, () => {
    const n = shared.next()
    return putting(shared, way, uniqueKey(shared.prefix, n), `v${n}`)
  })

/** Reads recently acknowledged keys. */
export const reader = (shared: Shared, way: Client, perSecond: number): Promise<void> =>
  keepOn(shared, perSecond, () => {
    const { operations, random } = shared
    const late = operations.slice(-40).filter(({ kind }) => kind === 'put')
    const key = late[Math.floor(random() * late.length)]?.key ?? hotKey(shared.prefix, 0)
    return reading(shared, way, key)
  })

/** Keys that clients contend for: a search for an order gets slow when a key has very many operations. */
const KEYS = 3
const PER_KEY = 150

/** The keys contended for now, and the value each was last seen with. */
export type Contended = { key: string; last: string; count: number }[]

/** One client of several that write, compare-and-swap and read the same few keys. */
export const contender = (
  shared: Shared,
  way: Client,
  perSecond: number,
  contended: Contended,
): Promise<void> => {
  const { random, prefix, next } = shared
  return keepOn(shared, perSecond, () => {
    const at = Math.floor(random() * KEYS)
    if (!contended[at] || contended[at].count >= PER_KEY)
      contended[at] = { key: hotKey(prefix, next()), last: '', count: 0 }
    const chosen = contended[at]
    chosen.count++
    const luck = random()
    const act =
      luck < 0.35
        ? putting(shared, way, chosen.key, `v${next()}`)
        : luck < 0.7
          ? swapping(shared, way, chosen.key, chosen.last, `v${next()}`)
          : reading(shared, way, chosen.key)
    return async client => {
      const operation = await act(client)
      chosen.last = seenBy(operation) ?? chosen.last
      return operation
    }
  })
}

const seenBy = ({ kind, outcome, swapped, value, found }: Operation): string | undefined => {
  if (outcome !== 'ok') return undefined
  return kind === 'read' || swapped === false ? found?.value : value
}
