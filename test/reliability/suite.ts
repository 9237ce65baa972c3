import { chalk } from 'zx'
import type { Case, Lane, Options, Outcome, Suite } from './case.ts'
import { hashOf } from './random.ts'
import { type CaseResult, keyOf, type Tried } from './results.ts'

/** A case's shard depends only on its name, so new cases do not move other cases. */
export const shardOf = (key: string, n: number): number => (hashOf(key) % n) + 1

/** Whether --only selects a case. N2 does not match N20. */
export const wanted = (text: string, only: string[]): boolean =>
  !only.length ||
  only.some(word => {
    const [, ...behind] = text.toLowerCase().split(word.toLowerCase())
    return behind.some(rest => !/\d$/.test(word) || !/^\d/.test(rest))
  })

const triedNow = ({ seed }: Options, commit: string): Tried => ({
  at: new Date().toISOString(),
  commit,
  seed,
})

/** Seconds of a whole run, in words. */
const since = (started: number): string => `${((performance.now() - started) / 1000).toFixed(1)} s`

const tried = async ({ run }: Case): Promise<Outcome> => {
  try {
    return { ok: true, ...(await run()) }
  } catch (error) {
    return { ok: false, note: error instanceof Error ? error.message : String(error) }
  }
}

/** One run of the suite: what it was asked for, at which commit, and all cases so far. */
type Round = {
  options: Options
  commit: string
  /** Cases to skip, because they have passed before. */
  done: Set<string>
  kept: Map<string, CaseResult>
}

/** The suite for one lane. It records all cases, and prints each result. */
export const suiteFor = (lane: Lane, { options, commit, done, kept }: Round): Suite => {
  const ours = (key: string) =>
    shardOf(key, options.shard.n) === options.shard.i &&
    wanted(`${lane.name} ${key}`, options.only) &&
    !done.has(key)
  return {
    ...options,
    mine: ids => ids.some(ours),
    run: async cases => {
      for (const each of cases)
        kept.set(keyOf(each), { part: each.part, id: each.id, title: each.title, ...kept.get(keyOf(each)) })
      for (const each of cases) {
        if (!ours(keyOf(each))) continue
        const started = performance.now()
        const outcome = await tried(each)
        Object.assign(kept.get(keyOf(each))!, { outcome, tried: triedNow(options, commit) })
        tell(each, outcome, since(started))
      }
    },
  }
}

const tell = ({ part, id, title }: Case, { ok, note }: Outcome, time: string): void => {
  console.log(`${ok ? chalk.green('✓') : chalk.red('✗')} ${part} · ${id}: ${title}   ${time}`)
  if (note) console.log(note.replace(/^/gm, '    '))
}

/** Runs a lane. A failure outside its cases is recorded as a failed case. */
export const runLane = async (lane: Lane, round: Round): Promise<void> => {
  try {
    await lane.run(suiteFor(lane, round))
  } catch (error) {
    const note = error instanceof Error ? (error.stack ?? error.message) : String(error)
    console.log(`${chalk.red('✗')} ${lane.name}: ended early\n${note.replace(/^/gm, '    ')}`)
    round.kept.set(`lane ${lane.name}`, {
      part: 'checker',
      id: `lane ${lane.name}`,
      title: `The lane ${lane.name} finishes`,
      outcome: { ok: false, note },
      tried: triedNow(round.options, round.commit),
    })
  }
}
