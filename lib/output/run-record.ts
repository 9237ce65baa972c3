import { appendFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeUntracked } from '../util/untracked.ts'
import type { Sink, Stamped } from './events.ts'
import { report } from './report.ts'

const OURS = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-/
/** The end of a dry run's name. */
export const DRY_RUN = '-dry-run'
/** Bad usage, a lock and Ctrl-C are not failures. */
const NOT_FAILED = [2, 4, 130]

const isWorthKeeping = (event: Stamped): boolean =>
  event.event === 'mutation' ||
  event.event === 'script' ||
  (event.event === 'step-end' && (event.changes.length > 0 || event.status === 'failed')) ||
  (event.event === 'error' && !NOT_FAILED.includes(event.exit))

/** Creates `<UTC time>-<name>`, with a number if that name is taken. Removes the oldest records of its kind. */
const makeFolder = (runs: string, time: string, name: string, most: number): string => {
  makeUntracked(runs)
  const base = `${time.slice(0, 19).replaceAll(':', '-')}-${name}`
  // A nightly drift check must not displace the records of changes.
  const others = readdirSync(runs).filter(
    one => OURS.test(one) && one.includes(DRY_RUN) === name.includes(DRY_RUN),
  )
  let folder = base
  // mkdirSync returns undefined if the folder exists.
  for (let n = 2; !mkdirSync(join(runs, folder), { recursive: true, mode: 0o700 }); n++)
    folder = `${base}-${n}`
  for (const old of others.sort().slice(0, Math.max(0, others.length - most + 1)))
    rmSync(join(runs, old), { recursive: true, force: true })
  return join(runs, folder)
}

/**
 * Records a run in `.runs/` next to the inventory, if it changes something, would change something, or fails. Each event is written
 * immediately, so a crash loses none. A write error does not stop the run.
 */
export const runRecord = (directory: string, name: string, most = 50) => {
  const events: Stamped[] = []
  let folder: string | undefined
  let problem: string | undefined
  const sink: Sink = event => {
    if (event.event === 'progress') return
    events.push(event)
    if (problem || !(folder || isWorthKeeping(event))) return
    try {
      const lines = (folder ? [event] : events).map(one => `${JSON.stringify(one)}\n`).join('')
      folder ??= makeFolder(join(directory, '.runs'), events[0]!.at, name, most)
      appendFileSync(join(folder, 'events.jsonl'), lines, { mode: 0o600 })
      if (event.event === 'end') writeFileSync(join(folder, 'report.html'), report(events), { mode: 0o600 })
    } catch (error) {
      problem = `this run is not recorded: ${(error as Error).message}`
    }
  }
  return {
    sink,
    /** The folder, or the reason why it could not be written. */
    kept: (): { folder?: string; problem?: string } => (problem ? { problem } : { folder }),
  }
}
