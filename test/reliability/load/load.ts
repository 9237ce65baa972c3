import { randomFrom } from '../../simulation/random.ts'
import type { Seen } from '../case.ts'
import { check } from '../checker/check.ts'
import type { History } from '../checker/history.ts'
import type { TestLab } from '../lab.ts'
import { type Contended, contender, reader, type Shared, writer } from './clients.ts'
import { endpointsOf, failoverClient, type Where } from './endpoints.ts'
import { differingHashes, readEverywhere } from './final-reads.ts'
import { mustHold, seenIn, type Verdict } from './verdict.ts'
import { caughtUp, watchers } from './watchers.ts'

export type LoadOptions = Omit<Where, 'inventory'> & {
  /** The target for writes per second, over all clients. Reads are a quarter of that. */
  rate?: number
  /** Longest wait of a client for an answer, ms. */
  timeout?: number
  /** The seed for the clients' choices. */
  seed?: number
  /** Whether there are watchers; etcd waits seven seconds for them before it stops, so short runs have none. */
  watch?: boolean
  /** Longest wait at the end for every member to answer, ms. */
  patience?: number
}

/** A running load. */
type Load = {
  /** So far. */
  acknowledged: () => number
  /** Declares a restore. The checker then allows one revision jump, and the loss of writes after the snapshot. */
  restored: () => void
  /** Stops the clients, reads every key from every member and checks the whole history; heal the cluster before. */
  stop: () => Promise<Verdict>
  /** The same, with the history that was checked. */
  finish: () => Promise<{ verdict: Verdict; history: History }>
}

/** Clients of each kind and their share of the rate. */
const WRITERS = 4
const CONTENDERS = 4
const READERS = 2

/**
 * Starts writers, contenders, readers and watchers on all endpoints. They survive outages and CA changes, and can start
 * before the cluster.
 */
export const startLoad = async (
  lab: Pick<TestLab, 'inventory'>,
  options: LoadOptions = {},
): Promise<Load> => {
  const { rate = 100, timeout = 800, seed = Date.now(), watch = true, patience = 30_000 } = options
  const around = await endpointsOf({ ...options, inventory: lab.inventory })
  const prefix = `/load/${Date.now().toString(36)}-${process.pid}/`
  const history: History = { prefix, operations: [], watches: [], finals: [], restores: 0 }
  const stopping = new AbortController()
  const watching = new AbortController()
  let numbers = 0
  const shared: Shared = {
    operations: history.operations,
    random: randomFrom(seed),
    timeout,
    stopped: () => stopping.signal.aborted,
    prefix,
    next: () => ++numbers,
  }
  let home = 0
  const way = () => failoverClient(around, home++)
  const many = (count: number, start: () => Promise<void>) => Array.from({ length: count }, start)
  const contended: Contended = []
  const clients = [
    ...many(WRITERS, () => writer(shared, way(), (rate * 0.6) / WRITERS)),
    ...many(CONTENDERS, () => contender(shared, way(), (rate * 0.6) / CONTENDERS, contended)),
    ...many(READERS, () => reader(shared, way(), (rate * 0.1) / READERS)),
  ]
  const watched = watch ? watchers(around, history.watches, watching.signal) : undefined

  const finish = async () => {
    const end = performance.now()
    stopping.abort()
    await Promise.all(clients)
    const acknowledged = history.operations.some(({ outcome }) => outcome === 'ok')
    const { finals, silent } = await readEverywhere(around, prefix, acknowledged ? patience : 0)
    const revision = Math.max(0, ...finals.map(final => final.revision))
    const late = acknowledged && watch ? await caughtUp(history.watches, revision) : []
    watching.abort()
    await watched
    history.finals = finals
    const hashes = revision && !silent.length ? await differingHashes(around, revision, patience) : []
    const { violations, lost } = check(history, seed)
    const all = [...silent, ...late, ...hashes, ...violations]
    return { verdict: { seen: seenIn(history, lost, end), violations: acknowledged ? all : [] }, history }
  }
  return {
    acknowledged: () => seenIn(history, 0, 0).acknowledged,
    restored: () => {
      history.restores++
    },
    finish,
    stop: async () => (await finish()).verdict,
  }
}

/** Runs `work` while clients use the cluster, then checks their history. @throws Error for lost writes and anomalies */
export const underLoad = async <T extends object>(
  lab: TestLab,
  options: LoadOptions & { restores?: boolean },
  work: () => Promise<T>,
): Promise<T & { seen: Seen }> => {
  const load = await startLoad(lab, options)
  if (options.restores) load.restored()
  const result = await work().catch(async error => {
    // Report the first failure, not its effects on the clients.
    await load.stop().catch(() => undefined)
    throw error
  })
  return { ...result, seen: mustHold(await load.stop()) }
}
