import type { ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { attempt } from '../../../lib/util/functions.ts'
import type { Case, Passed, Suite } from '../case.ts'
import type { TestLab } from '../lab.ts'
import { underLoad } from '../load/load.ts'
import { signal } from '../operators/lock-holder.ts'
import { keyOf } from '../results.ts'
import { endOf, errorOf, outputOf } from '../run.ts'
import { type Boundary, boundariesOf, boundaryReader, isAt, NAMES, nameOf } from './boundary.ts'
import { type Command, converge, loadFor, type Reference, type Scenario, start } from './reference-run.ts'

/** What is killed: the runbook itself, its connections, or the host that it is changing. */
type Target = 'process' | 'ssh' | 'host'

const TARGETS: Record<Target, string> = {
  process: 'The runbook is killed',
  ssh: 'Its connections are killed',
  host: 'The host it works on loses its power',
}

const procFile = (path: string): string => attempt(() => readFileSync(path, 'utf8')) ?? ''

/** The pids of the ssh processes that a process has started; man 5 proc, /proc/pid/task/tid/children. */
const connectionsOf = (pid: number): number[] =>
  procFile(`/proc/${pid}/task/${pid}/children`)
    .split(' ')
    .filter(child => child && procFile(`/proc/${child}/comm`).trim() === 'ssh')
    .map(Number)

/** Kills immediately, and resolves when the kill is complete. `host` is the host being changed. */
const strike = async (
  target: Target,
  lab: TestLab,
  child: ChildProcess,
  host: string | undefined,
): Promise<void> => {
  if (target === 'process') child.kill('SIGKILL')
  else if (target === 'ssh') signal(connectionsOf(child.pid!), 'SIGKILL')
  else if (host) await lab.faults.off(host)
}

const idOf = (scenario: Scenario, target: Target, name: string): string =>
  `${scenario.name} · ${target} · ${name}`

const targets = Object.keys(TARGETS) as Target[]

/** The possible case ids, before the boundaries are known. */
export const boundaryKeys = (scenario: Scenario): string[] =>
  targets.flatMap(target =>
    NAMES.map(name => keyOf({ part: 'boundaries', id: idOf(scenario, target, name) })),
  )

/** A case for each boundary of a scenario and each target. */
export const boundaryCases = (reference: Reference, suite: Pick<Suite, 'seed'>): Case[] => {
  const { lab, scenario, events, expected, prepare } = reference
  const boundaries = boundariesOf(events)
  const of = (target: Target): Boundary[] => boundaries.filter(({ isLocal }) => target !== 'host' || !isLocal)
  return targets.flatMap(target =>
    of(target).map(boundary => ({
      part: 'boundaries' as const,
      id: idOf(scenario, target, nameOf(boundary)),
      title: `${TARGETS[target]} at the ${boundary.phase} of “${boundary.title}” while ${scenario.says}`,
      run: async () => {
        const command = await prepare()
        return underLoad(lab, loadFor(scenario, suite.seed), async () => {
          const came = await killed(lab, command, target, boundary)
          await converge(lab, command, expected)
          return came
        })
      },
    })),
  )
}

/** The allowed exit codes after a lost connection or host. */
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
  if (!blow) throw new Error(`the run never came there; it ended with ${end.exit}: ${outputOf(end)}`)
  if (end.exit === null) return {}
  if (!SENSIBLE.includes(end.exit)) throw new Error(`it ended with ${end.exit}: ${outputOf(end)}`)
  return { exit: end.exit, said: errorOf(end) }
}
