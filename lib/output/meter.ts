import type { Emit } from './events.ts'

/** Milliseconds before the first event, and between events. */
const INTERVAL = 500
/** The rate is the average of this many intervals. */
const WINDOW = 20

/**
 * Returns a function to call with the bytes done so far, as often as you like. It emits `progress` events: none for
 * short work, then two per second at most, and one at `total`. `what` is a short label, such as `upload`.
 */
export const progressMeter = (emit: Emit, host: string, what: string, total: number) => {
  let samples = [{ at: Date.now(), bytes: 0 }]
  return (done: number): void => {
    const [at, bytes] = [Date.now(), Math.min(done, total)]
    const [first, last] = [samples[0]!, samples.at(-1)!]
    const isComplete = bytes === total
    if (isComplete && last.bytes === total) return
    const fillsBar = isComplete && samples.length > 1
    if (at - last.at < INTERVAL && !fillsBar) return
    samples = [...samples, { at, bytes }].slice(-WINDOW)
    const bytesPerSecond = Math.max(0, Math.round((1000 * (bytes - first.bytes)) / (at - first.at)))
    emit({ event: 'progress', host, what, bytes, total, bytesPerSecond })
  }
}
