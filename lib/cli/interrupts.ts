import { EXIT } from '../errors/exit-codes.ts'
import { interrupted } from '../errors/problem.ts'
import { isNpx } from './argv.ts'

/** The signals that stop a run. */
export const SIGNALS = ['SIGINT', 'SIGTERM'] as const

const PARENT = process.ppid
/** Milliseconds in which npm passes a signal on. */
const NPM_DELAY = 300

/**
 * Handles Ctrl-C and SIGTERM. The first signal stops the run after the current host. The second signal calls `end`,
 * which closes the output, and exits immediately.
 */
export const interrupts = (print: (line: string) => void, end: () => void = () => {}) => {
  /** The last change. Before the first change, a step only reads, and its time is unknown. */
  let current: { what: string; seconds: number } | undefined
  /** The number of signals so far. */
  let asked = 0
  let immediate: AbortController | undefined
  let signalledAt = 0
  const onSignal = () => {
    // If sh is bash, one Ctrl-C arrives twice: from the terminal, and from npm.
    if (process.env.npm_command && Date.now() - signalledAt < NPM_DELAY) return
    signalledAt = Date.now()
    if (immediate && !immediate.signal.aborted) return immediate.abort()
    const { what = 'the current step', seconds } = current ?? {}
    const limit = current ? ` (up to ${seconds} s)` : ''
    if (++asked === 1)
      return print(`Finishing ${what} first${limit}. Press Ctrl-C again to stop immediately.`)
    const leftRunning = `${what} may still run on its host for up to ${seconds} s and keeps the lock until then`
    print(`Stopped immediately. ${current ? leftRunning : 'No change had started'}.`)
    end()
    // The runs on other clusters must get the signal first.
    setImmediate(() => process.exit(EXIT.interrupted))
  }
  // Node warns about more than ten listeners, and each cluster has one.
  process.setMaxListeners(0)
  for (const signal of SIGNALS) process.on(signal, onSignal)
  // If sh is dash, a SIGTERM for npx ends only npm and that shell.
  const stopIfOrphaned = () => !signalledAt && process.ppid !== PARENT && process.emit('SIGTERM')
  const watch = isNpx() ? setInterval(stopIfOrphaned, NPM_DELAY).unref() : undefined
  return {
    isAsked: (): boolean => asked > 0,
    /** Call this between changes. @throws Problem exit 130 after a signal */
    checkpoint: (after: string): void => {
      if (asked) throw interrupted(`Stopped after ${after}`, { state: 'no later change was started' })
    },
    /** Sets the change that a signal waits for, and its timeout in seconds. */
    busy: (what: string, seconds: number): void => {
      current = { what, seconds }
    },
    /** For a run that has nothing to finish: the first Ctrl-C only aborts the returned signal. */
    asAbortSignal: (): AbortSignal => {
      immediate = new AbortController()
      return immediate.signal
    },
    dispose: (): void => {
      clearInterval(watch)
      for (const signal of SIGNALS) process.off(signal, onSignal)
    },
  }
}
export type Interrupts = ReturnType<typeof interrupts>
