import { setTimeout as sleep } from 'node:timers/promises'
import type { Stamped } from '../../../lib/output/events.ts'
import type { Seen } from '../case.ts'
import { difference, type Fingerprint, fingerprintOf } from '../fingerprint.ts'
import type { TestLab } from '../lab.ts'
import { underLoad } from '../load/load.ts'
import {
  changesOf,
  endOf,
  errorOf,
  outputOf,
  type Running,
  type RunOptions,
  type RunResult,
  startRun,
  WAIT,
} from '../run.ts'
import type { Testbed } from '../testbed.ts'

/** A command, and the values that are unique to this run. */
export type Command = {
  book: string
  flags: string[]
  masked?: string[]
  /** Lines of the fingerprint that differ between uninterrupted runs. */
  ignored?: RegExp
  /** The final no-op run, if this command always causes a change. */
  resting?: { book?: string; flags: string[] }
  /** Checks a result that the fingerprint does not have. @throws Error */
  verify?: () => Promise<unknown>
  /** Another inventory for the clients, or false if the command ends their access. */
  clients?: string | false
  /** The clients start as soon as this check passes. By default, they start before the command. @throws Error */
  acceptsClients?: () => Promise<unknown>
  /** The refusal that a rerun gets once the work is finished and clients have written since. */
  refusedWhenDone?: string
}

/** A runbook that changes hosts, and its setup. */
export type Scenario = {
  name: string
  title: string
  /** The runbooks that get at least one of its kills. */
  books: string[]
  /** The number of kills at boundaries, without --all-boundaries. */
  share: number
  /** The title of a step that also gets a kill at each of its two boundaries. */
  step?: string
  /** Every run starts from the lab's checkpoint. Otherwise only the first run does. */
  rollsBack?: boolean
  /** Creates work for the next run. `turn` counts the runs. */
  prepare: (testbed: Testbed, turn: number) => Promise<Command>
  /** The scenario discards writes after a snapshot. */
  restores?: boolean
  /** How often it is killed at random times. */
  kills?: number
  /** Random kills interrupt one change repeatedly, instead of a new change each time. */
  onTheWay?: boolean
}

export const start = (lab: TestLab, { book, flags }: Command, options?: RunOptions): Running =>
  startRun(book, lab.inventory, [...flags, ...WAIT], options)

/** Runs a command that must succeed, or end with the given refusal and no change. @throws Error with its output */
export const must = async (lab: TestLab, command: Command, refusal?: string): Promise<RunResult> => {
  const end = await endOf(start(lab, command))
  if (refusal && end.exit === 5 && errorOf(end) === refusal && changesOf(end) === 0) return end
  if (end.exit !== 0) throw new Error(`${command.book} ended with ${end.exit}: ${outputOf(end)}`)
  return end
}

/**
 * After a kill, the same command must succeed and match the reference run. Another run must change nothing. @throws
 * Error
 */
export const converge = async (lab: TestLab, command: Command, expected: Fingerprint): Promise<void> => {
  await must(lab, command, command.refusedWhenDone)
  await mustEqual(lab, command, expected)
  await mustRest(lab, command)
}

/** @throws Error when one more run changes anything */
const mustRest = async (lab: TestLab, command: Command): Promise<void> => {
  const changes = changesOf(await must(lab, { ...command, ...command.resting }, command.refusedWhenDone))
  if (changes !== 0) throw new Error(`one more run changed ${changes}`)
}

const resultOf = async (lab: TestLab, { masked = [], ignored, verify }: Command): Promise<Fingerprint> => {
  await verify?.()
  return (await fingerprintOf(lab, masked)).filter(line => !ignored?.test(line))
}

const mustEqual = async (lab: TestLab, command: Command, expected: Fingerprint): Promise<void> => {
  const other = difference(expected, await resultOf(lab, command))
  if (other.length)
    throw new Error(`${other.length} lines differ from an undisturbed run:\n${other.slice(0, 12).join('\n')}`)
}

/** A scenario, with the result of an uninterrupted run. */
export type Reference = {
  lab: TestLab
  scenario: Scenario
  events: Stamped[]
  expected: Fingerprint
  /** Resets the lab for the scenario. */
  prepare: () => Promise<Command>
}

/** Records the reference run. */
export const referenceOf = async (
  testbed: Testbed,
  scenario: Scenario,
  rollBack: () => Promise<void>,
): Promise<Reference> => {
  const { lab } = testbed
  let turn = 0
  const prepare = async () => {
    if (!turn || scenario.rollsBack) await rollBack()
    return scenario.prepare(testbed, turn++)
  }
  const command = await prepare()
  const { events } = await must(lab, command)
  const expected = await resultOf(lab, command)
  await mustRest(lab, command)
  return { lab, scenario, events: events as Stamped[], expected, prepare }
}

/**
 * Runs `work` under load. The rate leaves enough of two cores for the runs. There are no watchers, because etcd waits
 * seven seconds for them before it stops. The nemeses test watches.
 */
export const withClients = async <T extends object>(
  { lab, scenario: { restores } }: Reference,
  { clients: inventory = lab.inventory, acceptsClients }: Command,
  seed: number,
  work: () => Promise<T>,
): Promise<T & { seen?: Seen }> => {
  if (!inventory) return work()
  const loaded = (work: () => Promise<T>) =>
    underLoad({ ...lab, inventory }, { rate: 40, watch: false, restores, seed }, work)
  if (!acceptsClients) return loaded(work)
  const working = work()
  const passes = (check: Promise<unknown>) =>
    check.then(
      () => true,
      () => false,
    )
  const ended = passes(working).then(() => true)
  while (!(await Promise.race([ended, passes(acceptsClients())]))) await sleep(500)
  return loaded(() => working)
}
