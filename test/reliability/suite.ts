import { version } from '../runner/tested-commit.ts'
import type { Case, Lane, Options, Outcome, Suite } from './case.ts'
import { type CaseResult, keyOf } from './results.ts'

/** Whether --only selects a case. N2 does not match N20. */
export const wanted = (text: string, only: string[]): boolean =>
  !only.length ||
  only.some(word => {
    const [, ...behind] = text.toLowerCase().split(word.toLowerCase())
    return behind.some(rest => !/\d$/.test(word) || !/^\d/.test(rest))
  })

const tried = async ({ run }: Case): Promise<Outcome> => {
  try {
    return { ok: true, ...(await run()) }
  } catch (error) {
    return { ok: false, note: error instanceof Error ? error.message : String(error) }
  }
}

/** One run of the suite. */
export type Round = {
  options: Options
  commit: string
  /** All cases by their key, with the outcomes so far. */
  kept: Map<string, CaseResult>
  /** Called with each new result. */
  onResult: (result: Required<CaseResult>) => void
  /** After Ctrl-C, cases fail because their programs and labs are gone. Those are not results. */
  isInterrupted?: boolean
}

/** Lists the cases of all lanes, with their saved outcomes. It runs no case, and drops cases that no longer exist. */
export const planOf = async (
  lanes: Lane[],
  options: Options,
  saved: CaseResult[],
): Promise<Round['kept']> => {
  const before = new Map(saved.filter(({ outcome }) => outcome).map(each => [keyOf(each), each]))
  const kept: Round['kept'] = new Map()
  for (const lane of lanes)
    await lane.run({
      ...options,
      mine: () => false,
      outcomeOf: key => before.get(key)?.outcome,
      run: async cases => {
        for (const { part, id, title } of cases) {
          const key = keyOf({ part, id })
          kept.set(key, before.get(key) ?? { part, id, title })
        }
      },
    })
  return kept
}

/** Runs the selected cases of a lane. A failure outside the cases counts for the nearest case, which --resume repeats. */
export const runLane = async (lane: Lane, round: Round): Promise<void> => {
  const { options, commit, kept } = round
  const own = [...(await planOf([lane], options, [...kept.values()])).values()]
  const passed = new Set(own.filter(({ outcome }) => options.resume && outcome?.ok).map(keyOf))
  const isSelected = (key: string) =>
    !round.isInterrupted && !passed.has(key) && wanted(`${lane.name} ${key}`, options.only)
  const finished = new Set<string>()
  let since = performance.now()

  const record = ({ part, id, title }: CaseResult, outcome: Outcome) => {
    if (round.isInterrupted) return
    const seconds = Math.round((performance.now() - since) / 100) / 10
    since = performance.now()
    const at = new Date().toISOString().slice(0, 10)
    const result = { part, id, title, outcome, tried: { at, version, commit, seed: options.seed, seconds } }
    kept.set(keyOf(result), result)
    finished.add(keyOf(result))
    round.onResult(result)
  }
  const run: Suite['run'] = async cases => {
    for (const { part, id, title } of cases)
      if (!kept.has(keyOf({ part, id }))) kept.set(keyOf({ part, id }), { part, id, title })
    for (const each of cases) if (isSelected(keyOf(each))) record(each, await tried(each))
  }

  try {
    await lane.run({
      ...options,
      run,
      mine: keys => keys.some(isSelected),
      outcomeOf: key => kept.get(key)?.outcome,
    })
  } catch (error) {
    const selected = own.filter(each => isSelected(keyOf(each)))
    const nearest = selected.find(each => !finished.has(keyOf(each))) ?? selected.at(-1) ?? own[0]!
    const cause = error instanceof Error ? (error.stack ?? error.message) : String(error)
    record(nearest, { ok: false, note: `the lane ${lane.name} ended early: ${cause}` })
  }
}
