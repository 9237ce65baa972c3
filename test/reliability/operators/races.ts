import type { Stamped } from '../../../lib/output/events.ts'
import { ends } from '../../lab/addresses.ts'
import { existing, hostOf } from '../../lab/state.ts'
import type { Passed } from '../case.ts'
import type { TestLab } from '../lab.ts'
import { errorOf, type RunResult } from '../run.ts'
import {
  assertApplied,
  assertUnchanged,
  type Change,
  flagsOf,
  footprint,
  MEMBERS,
  type Operator,
  type Setting,
  snapshotCount,
  withOperators,
} from './operator.ts'

/** One of two runs that started together, and who ran it. */
export type Side = { who: string; book: string; ended: RunResult }

/** When a run changed hosts: its first and last moment, ISO 8601; undefined when it changed none. Pure. */
export const changing = ({ events }: RunResult): { from: string; to: string } | undefined => {
  const at = (events as Stamped[]).flatMap(each => (each.event === 'mutation' ? [each.at] : [])).sort()
  return at.length ? { from: at[0]!, to: at.at(-1)! } : undefined
}

/** The tolerance in seconds, because the printed time has no fraction. */
const WHOLE_SECOND = 1000

/** Whether a refusal names the holder, its runbook, and a start time in this round. */
const names = (said: string, cluster: string, winner: Side, started: Date): boolean => {
  const [, who, book, of, since] =
    /^(\S+) is running (\S+) on (\S+) since (\d\d:\d\d:\d\d) UTC \(\d+ s ago\)/.exec(said) ?? []
  const at = Date.parse(`${started.toISOString().slice(0, 10)}T${since}Z`)
  return (
    who === winner.who &&
    book === winner.book &&
    of === cluster &&
    // Handle a round that crosses midnight.
    (at >= started.getTime() - WHOLE_SECOND || since!.startsWith('00:00'))
  )
}

/**
 * Classifies two concurrent runs: `met` if the lock refused one, `passed` if they did not overlap. @throws Error if both
 * changed hosts at the same time, or the refusal did not name the holder
 */
export const checkRace = (
  sides: readonly [Side, Side],
  cluster: string,
  started: Date,
): { met: false } | { met: true; winner: Side; said: string } => {
  const told = sides
    .map(({ who, ended }) => `${who}: exit ${ended.exit}, ${errorOf(ended) ?? 'well'}`)
    .join('; ')
  const refused = sides.filter(({ ended }) => ended.exit === 4)
  const done = sides.filter(({ ended }) => ended.exit === 0)
  if (refused.length + done.length < 2) throw new Error(`a run ended in another way: ${told}`)
  if (refused.length === 2) throw new Error(`both runs were refused: ${told}`)
  const [one, other] = done.map(({ ended }) => changing(ended))
  if (one && other && one.from <= other.to && other.from <= one.to)
    throw new Error(`both changed hosts at the same time: ${told}`)
  const [loser] = refused
  const [winner] = done
  if (!loser || !winner) return { met: false }
  if (changing(loser.ended)) throw new Error(`the run that was refused had changed hosts: ${told}`)
  if (!changing(winner.ended)) throw new Error(`the run that held the lock had changed nothing: ${told}`)
  const said = errorOf(loser.ended) ?? ''
  if (!names(said, cluster, winner, started)) throw new Error(`the holder was not named: ${told}`)
  return { met: true, winner, said }
}

/** Runs that do not overlap prove nothing. This limits their retries. */
const MISSES = 6

/** Starts the same runbook twice at the same time. @throws Error unless exactly one run changes hosts */
const round = async (
  lab: TestLab,
  operators: readonly [Operator, Operator],
  changes: readonly [Change, Change],
): Promise<string | undefined> => {
  const started = new Date()
  const begin = async (at: 0 | 1): Promise<Side> => {
    const { who, wants, run } = operators[at]
    const { book, setting } = changes[at]
    wants(setting)
    return { who, book, ended: await run(book, ...flagsOf(changes[at])) }
  }
  const found = checkRace(await Promise.all([begin(0), begin(1)]), lab.name, started)
  if (!found.met) return undefined
  await assertApplied(lab, changes[found.winner.who === operators[0].who ? 0 : 1])
  return found.said
}

/** Races two operators repeatedly, and retries rounds without overlap. `changes` gets a new number each time. */
export const race = (
  lab: TestLab,
  times: number,
  changes: (value: number) => readonly [Change, Change],
): Promise<Passed> =>
  withOperators(lab, async (...operators) => {
    let said: string | undefined
    let met = 0
    let missed = 0
    for (let value = 1; met < times; value += 2) {
      const refused = await round(lab, operators, changes(value))
      if (refused) met++
      else if (++missed > MISSES * times)
        throw new Error(`only ${met} of ${met + missed} pairs of runs ever met`)
      said = refused ?? said
    }
    return {
      exit: 4,
      said,
      note: `${met} times one changed the hosts and the other was refused${missed ? `; ${missed} times the first had ended before the second looked` : ''}`,
    }
  })

/** A port where no sshd listens: as if the member were out of this operator's reach (discard, RFC 863). */
const NOWHERE = 9

/** A member that this operator's machine cannot reach. */
const hidden = (lab: TestLab, member: string): Setting => {
  const now = existing(lab.name)
  const { address } = ends(now.slot, hostOf(now, member).number)
  return { at: ['members', member], to: { address, ssh: { port: NOWHERE } } }
}

const refusedBy = ({ exit, ...rest }: RunResult): number => {
  if (exit !== 4 && exit !== 5)
    throw new Error(`a run that sees two of three members ended with ${exit}: ${errorOf({ exit, ...rest })}`)
  return exit
}

/** Each operator reaches a different pair of members. Neither can verify quorum, so neither may restart a member. */
export const splitView = (lab: TestLab): Promise<Passed> =>
  withOperators(lab, async (one, other) => {
    const before = await footprint(lab)
    const { setting } = snapshotCount(30_001)
    const restart = (operator: Operator, mine: string, notSeen: string) => {
      operator.wants(setting, hidden(lab, notSeen))
      return operator.run('04-cluster', '--limit', mine)
    }
    const [first = '', , last = ''] = MEMBERS
    const runs = await Promise.all([restart(one, first, last), restart(other, last, first)])
    const exits = runs.map(refusedBy)
    assertUnchanged(before, await footprint(lab))
    return { exit: Math.max(...exits), said: errorOf(runs[0]!) }
  })
