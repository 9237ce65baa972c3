import { setTimeout as sleep } from 'node:timers/promises'
import type { Watch, WatchEvent } from '../checker/history.ts'
import { type Client, type Endpoints, failoverClient } from './endpoints.ts'
import { type KeyValue, type RangeAnswer, range, revisionOf, unbase64 } from './kv.ts'

type WatchLine = {
  result?: {
    header?: { revision?: string }
    canceled?: boolean
    compact_revision?: string
    events?: { type?: string; kv: KeyValue }[]
  }
}

const EVERYTHING = Buffer.from([0]).toString('base64')

/** The idle time in ms after which a watcher tries another endpoint. */
const SILENCE = 2500

const eventOf = ({ type, kv }: { type?: string; kv: KeyValue }): WatchEvent => ({
  key: unbase64(kv.key),
  modified: Number(kv.mod_revision),
  ...(type !== 'DELETE' && {
    created: Number(kv.create_revision),
    version: Number(kv.version),
    value: unbase64(kv.value),
  }),
})

/**
 * Watches all keys until it is stopped, and resumes after a broken connection. After a compaction, it starts a new
 * watch.
 */
const watcher = async (
  way: Client,
  name: string,
  from: number,
  watches: Watch[],
  stop: AbortSignal,
): Promise<void> => {
  let watch: Watch = { name, from, until: from - 1, events: [] }
  watches.push(watch)
  const onLine = (line: unknown) => {
    const { result } = (line ?? {}) as WatchLine
    const events = result?.events?.map(eventOf) ?? []
    watch.events.push(...events)
    watch.until = Math.max(watch.until, ...events.map(({ modified }) => modified))
    const compacted = Number(result?.compact_revision ?? 0)
    if (compacted > watch.until) {
      watch = { name, from: compacted + 1, until: compacted, events: [] }
      watches.push(watch)
    }
  }
  while (!stop.aborted) {
    const create_request = { key: EVERYTHING, range_end: EVERYTHING, start_revision: String(watch.until + 1) }
    await way(['/v3/watch', { create_request }], { timeout: SILENCE, onLine, signal: stop }).catch(() => {})
    if (!stop.aborted) await sleep(50)
  }
}

/** How long until a cluster that is not there yet is asked again, ms. */
const AGAIN = 100

/** Starts a watcher for each member and load balancer, from the first observed revision. */
export const watchers = async (around: Endpoints, watches: Watch[], stop: AbortSignal): Promise<void> => {
  const way = failoverClient(around, 0)
  while (!stop.aborted) {
    const seen = await way(range('none'), { timeout: 1000 }).catch(() => undefined)
    if (seen) {
      const from = revisionOf(seen as RangeAnswer) + 1
      const each = around.places.map(({ name }, home) =>
        watcher(failoverClient(around, home), name, from, watches, stop),
      )
      await Promise.all(each)
      return
    }
    await sleep(AGAIN)
  }
}

/** Longest wait for a watcher to see the last revision, ms; a stream that hangs is noticed meanwhile. */
const PATIENCE = 15_000

/** Waits until every watcher has seen a revision, and reports those that have not. */
export const caughtUp = async (watches: Watch[], revision: number): Promise<string[]> => {
  const until = performance.now() + PATIENCE
  for (;;) {
    const newest = new Map(watches.map(watch => [watch.name, watch]))
    const late = [...newest.values()].filter(watch => watch.until < revision)
    if (newest.size && !late.length) return []
    if (performance.now() > until)
      return newest.size
        ? late.map(
            ({ name, until }) =>
              `the watcher at ${name} saw nothing after revision ${until}, up to ${revision}`,
          )
        : ['no watcher ever saw the cluster']
    await sleep(50)
  }
}
