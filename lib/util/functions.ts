/** The result of `read`, or undefined if it throws. */
export const attempt = <T>(read: () => T): T | undefined => {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** Limits the memory of `status --watch`. */
const MAX_ENTRIES = 500

/** Caches a pure function of a text. The result is shared, so callers must not change it. */
export const memoize = <T>(work: (text: string) => T): ((text: string) => T) => {
  const known = new Map<string, T>()
  return text => {
    if (!known.has(text)) {
      if (known.size >= MAX_ENTRIES) known.clear()
      known.set(text, work(text))
    }
    return known.get(text) as T
  }
}

/** Runs at most `most` tasks at the same time, in the order of their arrival. */
export const limiter = (most: number) => {
  let running = 0
  const waiting: (() => void)[] = []
  return async <T>(task: () => Promise<T>): Promise<T> => {
    if (running < most) running++
    else await new Promise<void>(resolve => waiting.push(resolve))
    try {
      return await task()
    } finally {
      // The slot stays taken, so that no new task overtakes the queue.
      const next = waiting.shift()
      if (next) next()
      else running--
    }
  }
}

/** Groups the items that have the same key. `keys` has one key for each item. Node 20 lacks `Map.groupBy`. */
export const groupsOf = <Item>(items: Item[], keys: unknown[]): Item[][] =>
  [...new Set(keys)].map(key => items.filter((_, at) => keys[at] === key))
