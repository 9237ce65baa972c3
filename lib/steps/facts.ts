import { setImmediate } from 'node:timers/promises'
import { Problem } from '../errors/problem.ts'
import { memoize } from '../util/functions.ts'

/** Answers queries such as `file /etc/hosts` with one script. */
type Source = { query: (queries: string[]) => Promise<Map<string, unknown>> }
type Batch = { queries: string[]; answers: Promise<Map<string, unknown>> }

const READ = Symbol('read a fact')

/** A prototype with a getter for each of these names, with commas. Own getters would make every copy of a host slow. */
const gettersFor = memoize(names => {
  const getter = (name: string) => ({
    get(this: { [READ]: (name: string) => unknown }) {
      return this[READ](name)
    },
  })
  return Object.defineProperties({}, Object.fromEntries(names.split(',').map(name => [name, getter(name)])))
})

/** Creates the fact cache of one run. */
export const factCache = () => {
  const cached = new Map<Source, Map<string, Batch>>()
  const unsent = new Map<Source, Batch>()
  const derived = new Map<string, unknown>()
  let changes = 0

  const clear = (): void => {
    cached.clear()
    derived.clear()
  }

  const nextBatch = (source: Source): Batch => {
    if (!unsent.has(source)) {
      const queries: string[] = []
      const answers = setImmediate().then(() => {
        unsent.delete(source)
        return source.query(queries)
      })
      unsent.set(source, { queries, answers })
    }
    return unsent.get(source)!
  }

  return {
    /** Reads one fact. Reads that start together share one script, and a repeated read costs nothing. */
    read: async <T>(source: Source, query: string): Promise<T> => {
      const known = cached.get(source) ?? new Map<string, Batch>()
      if (!known.has(query)) {
        const batch = nextBatch(source)
        batch.queries.push(query)
        cached.set(source, known.set(query, batch))
      }
      const answer = (await known.get(query)!.answers).get(query)
      if (answer instanceof Problem) throw answer
      return answer as T
    },

    /** Caches what `compute` makes of facts, for as long as the facts are cached. Callers must not change it. */
    derive: <T>(key: string, compute: () => T): T => {
      if (!derived.has(key)) derived.set(key, compute())
      return derived.get(key) as T
    },

    /** Makes the next reads ask the hosts again. */
    clear,

    /** Records that a step has changed the hosts. */
    expire: (): void => {
      clear()
      changes++
    },

    /** Adds facts to a copy of a host. They throw after the next change, so no step acts on an outdated state. */
    attach: <Host extends { name: string }, Facts extends object>(host: Host, facts: Facts): Host & Facts => {
      const readAt = changes
      const copy = Object.assign(Object.create(gettersFor(Object.keys(facts).join())), host)
      return Object.defineProperty(copy, READ, {
        value: (key: keyof Facts & string) => {
          if (changes === readAt) return facts[key]
          throw new Error(`${host.name}.${key} was read before the last change: inspect the cluster again`)
        },
      })
    },
  }
}
export type FactCache = ReturnType<typeof factCache>

/** `Promise.all` with names: `await gather({ config: host.text(path), unit: host.unit(name) })` takes one round trip. */
export const gather = async <Reads extends Record<string, unknown>>(reads: Reads) => {
  const entries = await Promise.all(Object.entries(reads).map(async ([key, read]) => [key, await read]))
  return Object.fromEntries(entries) as { [Key in keyof Reads]: Awaited<Reads[Key]> }
}
