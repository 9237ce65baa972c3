import type { ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { attempt } from '../../../lib/util/functions.ts'
import type { Case, Outcome, Passed, Suite } from '../case.ts'
import type { TestLab } from '../lab.ts'
import { signal } from '../operators/lock-holder.ts'
import { keyOf } from '../results.ts'
import { endOf, outputOf } from '../run.ts'
import {
  allKills,
  boundariesOf,
  boundaryReader,
  isAt,
  type Kill,
  nameOf,
  shareOf,
  type Target,
} from './boundary.ts'
import { type Command, converge, type Reference, type Scenario, start, withClients } from './reference-run.ts'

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

/** Runs the scenario without a kill, and counts its possible kills. */
export const referenceCase = (scenario: Scenario, reference: () => Promise<Reference>): Case => ({
  part: 'references',
  id: `${scenario.name} · no kill`,
  title: scenario.title,
  run: async () => ({ count: allKills(boundariesOf((await reference()).events)).length }),
})

/** The kills of a scenario. With --all-boundaries, their number is known after `referenceCase`. */
export const boundaryCases = (
  scenario: Scenario,
  reference: () => Promise<Reference>,
  suite: Suite,
): Case[] => {
  const possible = suite.outcomeOf(keyOf(referenceCase(scenario, reference)))?.count ?? 0
  const share = scenario.share + (scenario.step ? 2 : 0)
  return Array.from({ length: suite.allBoundaries ? possible : share }, (_, at) => ({
    part: 'boundaries',
    id: `${scenario.name} · ${at + 1}`,
    title: scenario.title,
    run: async () => {
      const recorded = await reference()
      const boundaries = boundariesOf(recorded.events)
      const kills = suite.allBoundaries ? allKills(boundaries) : shareOf(boundaries, scenario)
      // The number of boundaries can differ between runs, for example with another leader.
      return killAndConverge(recorded, kills[at % kills.length]!, suite.seed)
    },
  }))
}

const killAndConverge = async (reference: Reference, kill: Kill, seed: number): Promise<Outcome> => {
  const { lab, expected, prepare } = reference
  const where = `${kill.target} at ${nameOf(kill.boundary)}, “${kill.boundary.title}”`
  try {
    const command = await prepare()
    const { exit, seen } = await withClients(reference, command, seed, async () => {
      const end = await killed(lab, command, kill)
      await converge(lab, command, expected)
      return end
    })
    return { ok: true, note: where, exit, seen }
  } catch (error) {
    return { ok: false, note: `${where}: ${(error as Error).message}` }
  }
}

/** The allowed exit codes after a lost connection or host. Without that host, the next step may be refused. */
const SENSIBLE = [0, 1, 3, 5]

const killed = async (lab: TestLab, command: Command, { target, boundary }: Kill): Promise<Passed> => {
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
  return { exit: end.exit }
}
