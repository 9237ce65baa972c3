import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import type { Event, Stamped } from '../../lib/output/events.ts'
import { attempt } from '../../lib/util/functions.ts'
import { commandLine } from '../../lib/util/quote.ts'
import { ROOT } from '../lab/paths.ts'
import { adviceText, remarkText } from '../simulation/advice.ts'
import type { TestLab } from './lab.ts'

/** A finished run. `exit` is null after a signal. */
export type RunResult = { exit: number | null; events: Event[]; stderr: string }

/** A run in the background. */
export type Running = {
  child: ChildProcess
  /** So far. */
  events: Event[]
  /** The first matching event, past or future. Undefined if the run ends without it. */
  until: (fits: (event: Event) => boolean) => Promise<Event | undefined>
  ended: Promise<RunResult>
}

export type RunOptions = {
  /** Called with each event as soon as it is read, before anything else sees it. */
  onEvent?: (event: Stamped, child: ChildProcess) => void
  env?: NodeJS.ProcessEnv
  /** Its working directory. */
  cwd?: string
  /** A separate host name for the run. */
  machine?: string
  /** The input on descriptors 3, 4 and so on. */
  descriptors?: string[]
  /** Gives the run a terminal, and types this answer to each question. It excludes `descriptors`. */
  answer?: (question: string) => string
}

/** A command prefix that sets another host name (unshare(1)). */
const asMachine = (name: string) => ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name]

/** Runs a command on a terminal (script(1)), with its standard output on descriptor 3. */
const onTerminal = (words: string[]) => ['script', '-qec', `exec ${commandLine(words)} >&3 3>&-`, '/dev/null']

/** Starts `zx runbooks/BOOK.ts --hosts INVENTORY --json …` and reads its events. */
export const startRun = (
  book: string,
  inventory: string,
  flags: string[] = [],
  options: RunOptions = {},
): Running => {
  const { descriptors = [], answer } = options
  const command = [
    ...(options.machine ? asMachine(options.machine) : []),
    `${ROOT}bin/zx`,
    `${ROOT}runbooks/${book}.ts`,
    ...['--hosts', inventory, '--json', ...flags],
  ]
  const [file, ...words] = answer ? onTerminal(command) : command
  const child = spawn(file!, words, {
    stdio: answer
      ? ['pipe', 'pipe', 'ignore', 'pipe']
      : ['ignore', 'pipe', 'pipe', ...descriptors.map(() => 'pipe' as const)],
    cwd: options.cwd ?? ROOT,
    env: { ...process.env, ...options.env },
  })
  // A run that ends without reading it resets the connection.
  for (const [at, text] of descriptors.entries())
    (child.stdio[at + 3] as Writable).on('error', () => {}).end(text)
  const events: Event[] = []
  const waiting = new Set<() => void>()
  let stderr = ''
  const [output, errors] = answer
    ? [child.stdio[3] as Readable, child.stdout!]
    : [child.stdout!, child.stderr!]
  errors.setEncoding('utf8').on('data', text => {
    stderr += text
  })
  const lines = createInterface({ input: output })
  lines.on('line', line => {
    // SIGKILL can cut the last line short.
    const event = attempt(() => JSON.parse(line) as Stamped)
    if (!event) return
    events.push(event)
    options.onEvent?.(event, child)
    if (answer && event.event === 'question') child.stdin!.write(`${answer(event.question)}\n`)
    for (const look of waiting) look()
  })
  const closed = new Promise<number | null>(resolve => child.once('close', resolve))
  const ended = closed.then(exit => ({ exit, events, stderr }))
  const until = (fits: (event: Event) => boolean) =>
    new Promise<Event | undefined>(resolve => {
      const look = () => {
        const found = events.find(fits)
        if (!found) return
        waiting.delete(look)
        resolve(found)
      }
      waiting.add(look)
      look()
      void closed.then(() => resolve(events.find(fits)))
    })
  return { child, events, until, ended }
}

/** Runs a runbook to its end. */
export const runToEnd = (
  book: string,
  inventory: string,
  flags?: string[],
  options?: RunOptions,
): Promise<RunResult> => startRun(book, inventory, flags, options).ended

/** How many changes a run reported. */
export const changesOf = ({ events }: RunResult): number | undefined =>
  events.flatMap(event => (event.event === 'end' ? [event.changed] : []))[0]

/** The error message of a run, if any. */
export const errorOf = ({ events, stderr }: RunResult): string | undefined =>
  events.flatMap(event => (event.event === 'error' ? [event.message] : []))[0] ??
  (stderr.trim().split('\n')[0] || undefined)

/** The errors, warnings, notes and findings of a run, as text. */
export const outputOf = ({ events, stderr }: Pick<RunResult, 'events' | 'stderr'>): string =>
  [
    ...events.flatMap(event => {
      switch (event.event) {
        case 'error':
          return [
            event.message,
            ...Object.entries({
              ...event.details,
              ...(event.details.next && { next: adviceText(event.details.next) }),
            }).map(([key, value]) => `${key}: ${value}`),
          ]
        case 'warning':
        case 'note':
          return [remarkText(event)]
        case 'status':
          return event.findings.flatMap(({ message, next }) => [
            message,
            adviceText(next).replace(/^(?=.)/, 'next: '),
          ])
        default:
          return []
      }
    }),
    stderr.trim(),
  ]
    .filter(Boolean)
    .join('\n')

/** Waits for a run to exit. @throws Error after `timeoutMs`; the run is then killed */
export const endOf = async ({ child, ended, events }: Running, timeoutMs = 300_000): Promise<RunResult> => {
  let timedOut = false
  const timer = setTimeout(() => {
    timedOut = true
    child.kill('SIGKILL')
  }, timeoutMs)
  const end = await ended
  clearTimeout(timer)
  if (timedOut) throw new Error(`timed out after ${timeoutMs / 1000} s at ${JSON.stringify(events.at(-1))}`)
  return end
}

/** The connections of a killed run may still hold the lock, so the next run waits for it. */
export const WAIT = ['--wait', '2m']

/** Runs a runbook. @throws Error with its output, unless it exits with code 0 */
export const mustRun = async (lab: TestLab, book: string, flags = ['--yes']): Promise<RunResult> => {
  const ended = await runToEnd(book, lab.inventory, flags)
  if (ended.exit !== 0) throw new Error(`${book} exited with code ${ended.exit}: ${outputOf(ended)}`)
  return ended
}

/** Runs a runbook. @throws Error if it fails or changes anything */
export const mustChangeNothing = async (lab: TestLab, book: string, flags?: string[]): Promise<void> => {
  const changes = changesOf(await mustRun(lab, book, flags))
  if (changes !== 0) throw new Error(`a rerun of ${book} made ${changes} changes`)
}

export const beginsChange = (event: Event): boolean => event.event === 'mutation' && event.phase === 'begin'
