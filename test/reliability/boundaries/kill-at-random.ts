import type { Stamped } from '../../../lib/output/events.ts'
import { hashOf, randomFrom } from '../../simulation/random.ts'
import type { Case, Passed, Seen, Suite } from '../case.ts'
import { keyOf, sumOf } from '../results.ts'
import { beginsChange, endOf } from '../run.ts'
import { type Command, converge, type Reference, type Scenario, start, withClients } from './reference-run.ts'

/** When a run is killed: `delay` ms after its `nth` change of a host began, counted from 1. */
type Moment = { nth: number; delay: number }

/** Longer than any one change takes on a lab. */
const LONGEST = 4000

/** A random moment in a run. With `of` consecutive kills, it is early enough to leave work for the later kills. */
export const momentOf = (events: readonly Stamped[], random: () => number, of = 1): Moment => {
  const begins = events.filter(beginsChange)
  const at = Math.floor((random() * begins.length) / of)
  const begun = Date.parse(begins[at]?.at ?? '')
  const end = Date.parse(events.at(-1)?.at ?? '')
  const longest = Math.min(LONGEST, Math.max(0, (end - begun) * 0.8))
  return { nth: at + 1, delay: Math.floor(random() * longest) }
}

/** The number of kills before each convergence check. */
const IN_A_ROW = 5

const idsOf = ({ name, kills = 0 }: Scenario): string[] =>
  Array.from({ length: kills }, (_, at) => `${name} · random ${at + 1}`)

const keyFor = (id: string): string => keyOf({ part: 'inside', id })

/**
 * Kills the runbook at random times during remote commands. A series of kills passes only if the same command then
 * converges.
 */
export const insideCases = (
  scenario: Scenario,
  reference: () => Promise<Reference>,
  suite: Suite,
): Case[] => {
  const ids = idsOf(scenario)
  const mine = ids.filter(id => suite.mine([keyFor(id)]))
  const groups = new Map<string, Promise<Passed>>()
  const run = async (id: string): Promise<Passed> => {
    const recorded = await reference()
    const momentFor = (id: string): Moment =>
      momentOf(recorded.events, randomFrom(suite.seed ^ hashOf(id)), scenario.onTheWay ? IN_A_ROW : 1)
    const first = Math.floor(mine.indexOf(id) / IN_A_ROW) * IN_A_ROW
    const [name = id, ...others] = mine.slice(first, first + IN_A_ROW)
    const group = groups.get(name) ?? killInARow(recorded, [name, ...others].map(momentFor), suite)
    groups.set(name, group)
    if (name === id) return group
    // Count the clients' totals only once.
    await group.catch(() => {
      throw new Error(`it is one of those that follow ${name}, which failed`)
    })
    return {}
  }
  return ids.map(id => ({ part: 'inside', id, title: scenario.title, run: () => run(id) }))
}

/** Runs the kills in as few series as possible. Each series has new clients, because a reset discards their writes. */
const killInARow = async (
  reference: Reference,
  moments: Moment[],
  suite: Pick<Suite, 'seed'>,
): Promise<Passed> => {
  const seen: Seen[] = []
  for (let left = moments; left.length;) {
    const command = await reference.prepare()
    const result = await withClients(reference, command, suite.seed, async () => ({
      left: await killOnTheWay(reference, command, left),
    }))
    left = result.left
    if (result.seen) seen.push(result.seen)
  }
  return { seen: sumOf(seen) }
}

/** Kills until a run finishes or no kills remain, then checks convergence. Returns the remaining kills. */
const killOnTheWay = async (
  { lab, scenario, expected, prepare }: Reference,
  first: Command,
  [moment, ...others]: Moment[],
): Promise<Moment[]> => {
  let command = first
  let left = others
  // If the run finishes before the kill, retry with a shorter delay.
  if (!(await killAfter(lab, command, moment!))) {
    if (moment!.delay < 1) throw new Error(`change ${moment!.nth} never began`)
    left = [{ ...moment!, delay: moment!.delay / 2 }, ...others]
  } else
    while (left[0]) {
      if (!scenario.onTheWay) command = await prepare()
      // Each rerun has less work, so it may never reach this moment.
      if (!(await killAfter(lab, command, left[0]))) break
      left = left.slice(1)
    }
  await converge(lab, command, expected)
  return left
}

/** Whether the run was killed before its end. */
const killAfter = async (
  lab: Reference['lab'],
  command: Command,
  { nth, delay }: Moment,
): Promise<boolean> => {
  let begun = 0
  const end = await endOf(
    start(lab, command, {
      onEvent: (event, child) => {
        if (beginsChange(event) && ++begun === nth) setTimeout(() => child.kill('SIGKILL'), delay)
      },
    }),
  )
  return end.exit === null
}
