import type { TestLab } from '../lab.ts'
import {
  begin,
  changesOf,
  type Ended,
  endOf,
  type Running,
  type RunOptions,
  readable,
  saidBy,
  WAIT,
} from '../run.ts'

/** What is typed, and what of it only this time has. */
export type Command = {
  book: string
  flags: string[]
  masked?: string[]
  /** The flags with which one more run must change nothing, where these always do something. */
  resting?: string[]
  /** The refusal that a rerun gets once the work is finished and clients have written since. */
  refusedWhenDone?: string
}

/** A runbook that changes something, and how a lab gets to where it has something to do. */
export type Row = {
  name: string
  /** What it does, for titles. */
  says: string
  /** Brings the lab, which is as the last run of this row left it, to the state before the next; `turn` counts. */
  prepare: (lab: TestLab, turn: number) => Promise<Command>
  /** What clients wrote since a snapshot is gone afterwards. */
  restores?: boolean
  /** How often it is killed at random times. */
  kills?: number
  /** Such kills follow each other on one way from the beginning, instead of each meeting a change of its own. */
  onTheWay?: boolean
}

export const start = (lab: TestLab, { book, flags }: Command, options?: RunOptions): Running =>
  begin(book, lab.inventory, [...flags, ...WAIT], options)

/** Runs a command that must succeed, or end with the given refusal and no change. @throws Error with what it said */
export const must = async (lab: TestLab, command: Command, refusal?: string): Promise<Ended> => {
  const end = await endOf(start(lab, command))
  if (refusal && end.exit === 5 && saidBy(end) === refusal && changesOf(end) === 0) return end
  if (end.exit !== 0) throw new Error(`${command.book} ended with ${end.exit}: ${readable(end)}`)
  return end
}
