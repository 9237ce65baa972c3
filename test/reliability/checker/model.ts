import { type Found, type History, mayWrite, type Operation, type WatchEvent } from './history.ts'
import { learn, sightingsIn } from './writes.ts'

/** A model of etcd's key-value store: what it answers when nothing is wrong, and ways to make it wrong. */
export type Store = {
  /** The newest revision. */
  revision: number
  /** Every event since the store began, by revision. */
  log: WatchEvent[]
  get: (key: string) => Found | undefined
  /** The key as it was at an older revision. */
  getAt: (key: string, revision: number) => Found | undefined
  put: (key: string, value: string) => Found
  /** Discards everything after a revision, so later revisions are reused. */
  rewind: (revision: number) => void
}

/** An empty store at some revision. */
export const storeFrom = (first: number): Store => {
  const now = new Map<string, Found>()
  const write = (key: string, value: string, modified: number): Found => {
    const before = now.get(key)
    const found = {
      value,
      created: before?.created ?? modified,
      modified,
      version: (before?.version ?? 0) + 1,
    }
    now.set(key, found)
    return found
  }
  const store: Store = {
    revision: first,
    log: [],
    get: key => now.get(key),
    getAt: (key, revision) => {
      const event = store.log.findLast(event => event.key === key && event.modified <= revision)
      return (
        event && {
          value: event.value!,
          created: event.created!,
          modified: event.modified,
          version: event.version!,
        }
      )
    },
    put: (key, value) => {
      const found = write(key, value, ++store.revision)
      store.log.push({ key, ...found })
      return found
    },
    rewind: revision => {
      store.log = store.log.filter(event => event.modified <= revision)
      store.revision = Math.min(store.revision, revision)
      now.clear()
      for (const { key, value, modified } of store.log) write(key, value!, modified)
    },
  }
  return store
}

/** A step of the store. Without an operation, it is a write from outside the load. */
export type Step = { revision: number; writes: boolean; operation?: Operation }

/** What goes wrong in a replay. */
export type Fault = {
  /** Can corrupt the store before each step. */
  before?: (store: Store, step: Step, at: number, steps: Step[]) => void
  /** Replaces the answer to a read. */
  answer?: (store: Store, step: Step, at: number) => Pick<Operation, 'found' | 'revision'> | undefined
  /** Changes the final history. */
  finish?: (history: History) => History
}

/** What a history's store did, in the order of the revisions: reads after the write they could see. Pure. */
export const stepsOf = (history: History): Step[] => {
  const { writes } = learn(history, sightingsIn(history))
  const ours = new Set(writes.map(({ revision }) => revision))
  const foreign = new Set(
    history.watches
      .flatMap(({ events }) => events.map(({ modified }) => modified))
      .filter(one => !ours.has(one)),
  )
  const steps: Step[] = [
    ...writes.map(({ operation, revision }) => ({ operation, revision, writes: true })),
    ...[...foreign].map(revision => ({ revision, writes: true })),
    ...history.operations.flatMap(operation =>
      operation.outcome === 'ok' && !mayWrite(operation)
        ? [{ operation, revision: operation.revision ?? 0, writes: false }]
        : [],
    ),
  ]
  return steps.sort(
    (a, b) =>
      a.revision - b.revision ||
      Number(b.writes) - Number(a.writes) ||
      (a.operation?.call ?? 0) - (b.operation?.call ?? 0),
  )
}

/** Replays a history against the model, with an optional fault. Without a fault, the history is unchanged. */
export const replay = (history: History, fault: Fault = {}): History => {
  const steps = stepsOf(history)
  const store = storeFrom((steps[0]?.revision ?? 1) - (steps[0]?.writes ? 1 : 0))
  const done = new Map<Operation, Operation>()
  steps.forEach((step, at) => {
    fault.before?.(store, step, at, steps)
    const { operation } = step
    if (!operation) store.put('somebody else', String(at))
    else
      done.set(operation, {
        ...operation,
        ...(fault.answer?.(store, step, at) ?? answered(store, operation)),
      })
  })
  const last = new Map(store.log.map(({ key }) => [key, store.get(key)!]))
  const ours = new Map([...last].filter(([key]) => key.startsWith(history.prefix)))
  const replayed = {
    ...history,
    operations: history.operations.map(operation => done.get(operation) ?? operation),
    watches: history.watches.map(watch => ({
      ...watch,
      until: store.revision,
      events: store.log.filter(({ modified }) => modified >= watch.from),
    })),
    finals: history.finals.map(final => ({ ...final, revision: store.revision, keys: new Map(ours) })),
  }
  return fault.finish?.(replayed) ?? replayed
}

/** Applies an operation. An operation of unknown outcome gets no answer. */
const answered = (store: Store, { kind, key, value, expected, outcome }: Operation): Partial<Operation> => {
  const before = store.get(key)
  const writes = kind === 'put' || (kind === 'cas' && before !== undefined && before.value === expected)
  const found = writes ? store.put(key, value ?? '') : before
  if (outcome === 'unknown') return {}
  return {
    revision: store.revision,
    ...(kind === 'cas' && { swapped: writes }),
    ...(!writes && { found }),
  }
}
