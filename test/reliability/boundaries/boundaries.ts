import type { TestLab } from '../lab.ts'
import { underLoad } from '../load/load.ts'
import type { Case, Passed, Suite } from '../part.ts'
import { keyOf } from '../results.ts'
import { endOf, readable, saidBy } from '../run.ts'
import { type Boundary, boundariesOf, boundaryReader, isAt, NAMES, nameOf } from './boundary.ts'
import { converge } from './converge.ts'
import { loadFor, type Reference } from './reference.ts'
import { type Command, type Row, start } from './runs.ts'
import { strike, TARGETS, type Target } from './strike.ts'

const idOf = (row: Row, target: Target, name: string): string => `${row.name} · ${target} · ${name}`

const targets = Object.keys(TARGETS) as Target[]

/** What the cases of a row may be called, before its boundaries are known. */
export const boundaryKeys = (row: Row): string[] =>
  targets.flatMap(target => NAMES.map(name => keyOf({ part: 'boundaries', id: idOf(row, target, name) })))

/** A case for each boundary of a row and each target. */
export const boundaryCases = (reference: Reference, suite: Pick<Suite, 'seed'>): Case[] => {
  const { lab, row, events, expected, prepare } = reference
  const boundaries = boundariesOf(events)
  const of = (target: Target): Boundary[] => boundaries.filter(({ isLocal }) => target !== 'host' || !isLocal)
  return targets.flatMap(target =>
    of(target).map(boundary => ({
      part: 'boundaries' as const,
      id: idOf(row, target, nameOf(boundary)),
      title: `${TARGETS[target]} at the ${boundary.phase} of “${boundary.title}” while ${row.says}`,
      run: async () => {
        const command = await prepare()
        return underLoad(lab, loadFor(row, suite.seed), async () => {
          const came = await killed(lab, command, target, boundary)
          await converge(lab, command, expected)
          return came
        })
      },
    })),
  )
}

/** What a run may end with that has lost its connections or a host: it was done by then, or it says so (docs/events.md). */
const SENSIBLE = [0, 1, 3]

const killed = async (
  lab: TestLab,
  command: Command,
  target: Target,
  boundary: Boundary,
): Promise<Passed> => {
  const read = boundaryReader()
  let host: string | undefined
  let blow: Promise<void> | undefined
  const running = start(lab, command, {
    onEvent: (event, child) => {
      const reached = read(event)
      if (blow || !reached || !isAt(reached.boundary, boundary)) return
      host = reached.host
      blow = strike(target, lab, child, host)
    },
  })
  const end = await endOf(running).finally(async () => {
    await blow
    if (target === 'host' && host) await lab.faults.boot(host)
  })
  if (!blow) throw new Error(`the run never came there; it ended with ${end.exit}: ${readable(end)}`)
  if (end.exit === null) return {}
  if (!SENSIBLE.includes(end.exit)) throw new Error(`it ended with ${end.exit}: ${readable(end)}`)
  return { exit: end.exit, said: saidBy(end) }
}
