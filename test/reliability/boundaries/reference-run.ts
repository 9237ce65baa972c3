import type { Stamped } from '../../../lib/output/events.ts'
import { difference, type Fingerprint, fingerprintOf } from '../fingerprint.ts'
import type { TestLab } from '../lab.ts'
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

/** A command, and the values that are unique to this run. */
export type Command = {
  book: string
  flags: string[]
  masked?: string[]
  /** The flags for the final no-op run, if the normal flags always cause a change. */
  resting?: string[]
  /** The refusal that a rerun gets once the work is finished and clients have written since. */
  refusedWhenDone?: string
}

/** A runbook that changes hosts, and its setup. */
export type Scenario = {
  name: string
  /** What it does, for titles. */
  says: string
  /** Resets the lab after the previous run. `turn` counts the runs. */
  prepare: (lab: TestLab, turn: number) => Promise<Command>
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
  const { resting = command.flags } = command
  const changes = changesOf(await must(lab, { ...command, flags: resting }, command.refusedWhenDone))
  if (changes !== 0) throw new Error(`one more run changed ${changes}`)
}

const mustEqual = async (lab: TestLab, { masked = [] }: Command, expected: Fingerprint): Promise<void> => {
  const other = difference(expected, await fingerprintOf(lab, masked))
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
export const referenceOf = async (lab: TestLab, scenario: Scenario): Promise<Reference> => {
  let turn = 0
  const prepare = () => scenario.prepare(lab, turn++)
  const command = await prepare()
  const { events } = await must(lab, command)
  const expected = await fingerprintOf(lab, command.masked ?? [])
  await mustRest(lab, command)
  return { lab, scenario, events: events as Stamped[], expected, prepare }
}

/**
 * The clients during a kill. The rate leaves enough of two cores for the runs. There are no watchers, because etcd waits
 * seven seconds for them before it stops. The nemeses test watches.
 */
export const loadFor = ({ restores }: Scenario, seed: number) => ({ rate: 40, watch: false, restores, seed })
