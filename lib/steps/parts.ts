import type { Cluster } from './host.ts'

/** The number of changes or slow reads in one script. They take a few seconds. */
export const PART = 25

/**
 * Works through a list of any length, `size` items at a time. So no script reaches its timeout.
 * Between the parts it shows the progress, as in `read 50 of 500 users`. @throws Problem exit 130 after Ctrl-C
 */
export const inParts = async <Item, T>(
  cluster: Cluster,
  [verb, noun]: [verb: string, noun: string],
  items: Item[],
  work: (part: Item[]) => Promise<T>,
  size = PART,
): Promise<T[]> => {
  const results: T[] = []
  for (let done = 0; done < items.length; done += size) {
    if (done && !cluster.isPlan()) cluster.showProgress(`${verb} ${done} of ${items.length} ${noun}`)
    if (done) cluster.checkpoint()
    results.push(await work(items.slice(done, done + size)))
  }
  return results
}
