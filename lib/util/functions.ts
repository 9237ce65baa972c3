/** The result of `read`, or undefined if it throws. */
export const attempt = <T>(read: () => T): T | undefined => {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** Freezes a value, and all objects in it. */
export const deepFreeze = <T>(value: T): T => {
  if (typeof value !== 'object' || value === null) return value
  for (const part of Object.values(value)) deepFreeze(part)
  return Object.freeze(value)
}

const caches: Map<string, { result: unknown; isUsed: boolean }>[] = []

/** Caches a pure function of a text. The result is shared, so callers must not change it. */
export const memoize = <T>(work: (text: string) => T): ((text: string) => T) => {
  const known = new Map<string, { result: T; isUsed: boolean }>()
  caches.push(known)
  return text => {
    const entry = known.getOrInsertComputed(text, () => ({ result: work(text), isUsed: true }))
    entry.isUsed = true
    return entry.result
  }
}

/** Drops what `memoize` has not returned since the last call. So an endless loop needs the memory of two rounds. */
export const forgetUnused = (): void => {
  for (const known of caches)
    for (const [text, entry] of known)
      if (entry.isUsed) entry.isUsed = false
      else known.delete(text)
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

/** Groups the items that have the same key. `keys` has one key for each item. */
export const groupsOf = <Item>(items: Item[], keys: unknown[]): Item[][] => [
  ...Map.groupBy(items, (_, at) => keys[at]).values(),
]
