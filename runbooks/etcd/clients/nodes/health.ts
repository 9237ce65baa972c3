import { failed, type Problem, unlessInterrupted } from '../../../../lib/errors/problem.ts'
import { waitsForRestart } from '../../../../lib/resources/systemd.ts'
import { showLog } from '../../../../lib/ssh/arguments.ts'
import type { Unit } from '../../../../lib/ssh/batch.ts'
import { asWord, INTEGER } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { commandLine } from '../../../../lib/util/quote.ts'
import { linesAfter, plain } from '../../../../lib/util/text.ts'
import type { ClientFolder } from '../access.ts'
import type { Condition, Layout, NodeState } from './layout.ts'

// Whether the client on a node works. A unit that has run since its start costs no read of its own.

/** Whether `systemctl is-enabled` exits with 0. */
export const isEnabled = ({ UnitFileState = '' }: Unit): boolean =>
  /^(enabled|static|indirect|generated|alias|transient)/.test(UnitFileState)

/** Seconds for the probes of one machine. Each needs at most 35 s: see health.sh. */
const TIMEOUT = 90

/** Microseconds since the boot, or 0: when the unit began to start, when it stopped being active, and when its process exited. */
async function timesOf(node: Host, unit: string) {
  const names = ['InactiveExit', 'ActiveExit', 'ExecMainExit'].map(name => `${name}TimestampMonotonic`)
  const answer = await node.output(sh`systemctl show -p ${names.join()} -- ${unit}`)
  const [started = 0, left = 0, exited = 0] = names.map(
    name => Number(linesAfter(answer, `${name}=`)[0]) || 0,
  )
  return { started, left, exited }
}

/** A stop also leaves a unit as failed, if its process exits with 143 or too late. */
async function wasStopped(node: Host, unit: string, { Result = '', ExecMainStatus }: Unit) {
  if (!['exit-code', 'signal', 'core-dump', 'timeout'].includes(Result)) return false
  const { started, left, exited } = await timesOf(node, unit)
  // A unit that never became active has no time for its stop.
  if (left < started) return exited > started && Result === 'exit-code' && ExecMainStatus === '143'
  return left > 0 && (!exited || exited > left)
}

/** A unit that is starting, or that is up between two crashes, counts as working. */
export async function unitCondition(node: Host, unit: string): Promise<Condition> {
  const state = await node.unit(unit)
  const { ActiveState, UnitFileState } = state
  if (waitsForRestart(state)) return 'broken'
  if (ActiveState === 'failed') return (await wasStopped(node, unit, state)) ? 'stopped' : 'broken'
  if (ActiveState !== 'inactive') return 'works'
  // systemd forgets the times of a unit that is not enabled.
  return UnitFileState === 'enabled' && !(await timesOf(node, unit)).started ? 'new' : 'stopped'
}

/** How often systemd has restarted a unit whose present process is still young. Such a unit may keep crashing. */
export async function recentRestarts(node: Host, unit: string): Promise<number> {
  const { NRestarts = '' } = await node.unit(unit)
  const restarts = INTEGER.test(NRestarts) ? Number(NRestarts) : 0
  return restarts && (await node.test(sh`is_young ${unit}`)) ? restarts : 0
}

/** For a failure of the client. The run cannot see whether a program drops its privileges, or runs in a container. */
export const ownerAdvice = ({ program, user }: ClientFolder): string | undefined =>
  program ? undefined : `If the program cannot read its key, set access.${user}.owner to the program's user.`

const fault = (node: Host, folder: ClientFolder, what: string, details: Problem['details'], unit?: string) =>
  failed(`${folder.user} on ${node.name} does not work: ${what}`, {
    ...details,
    kind: 'node-broken',
    next: [
      `find the cause on ${node.name}${unit ? ', and restart the unit:' : '.'}`,
      unit && showLog(node, unit, 50),
      ownerAdvice(folder),
    ],
  })

/** Undefined for a unit that is not enabled. */
async function unitFault(node: Host, folder: ClientFolder, unit: string): Promise<Problem | undefined> {
  const state = await node.unit(unit)
  if (!isEnabled(state)) return
  const { ActiveState, Result = 'success', ExecMainStatus } = state
  const because =
    Result === 'success'
      ? 'its process exits soon after each start'
      : `systemd reports the result ${asWord(Result)}, with status ${asWord(ExecMainStatus)}`
  const what = `${unit} ${ActiveState === 'failed' ? 'has failed' : 'keeps crashing'}`
  return fault(node, folder, what, { because }, unit)
}

const unitsOf = ({ unit, watchers = [] }: Layout) => [unit ?? [], watchers].flat()

export type Health = Pick<NodeState, 'condition' | 'faults'>

/** What the node shows without a wait. */
export async function readHealth(node: Host, folder: ClientFolder, layout: Layout): Promise<Health> {
  const units = unitsOf(layout)
  const conditions = await Promise.all(units.map(unit => unitCondition(node, unit)))
  const broken = units.filter((_, at) => conditions[at] === 'broken')
  const faults = await Promise.all(broken.map(unit => unitFault(node, folder, unit)))
  return {
    condition: layout.unit ? conditions[0]! : (layout.condition ?? 'works'),
    faults: faults.flatMap(one => one ?? []),
  }
}

/** A command that can take long. `isOwn`: it tests the client itself, and not one of its watchers. */
type Probe = {
  state: NodeState
  command: string[]
  isOwn: boolean
  faultOf: (output: string) => Promise<Problem | undefined>
}

async function probesOf(state: NodeState, layout?: Layout): Promise<Probe[]> {
  if (!layout) return []
  const { node, folder } = state
  const watch = async (unit: string): Promise<Probe[]> => {
    const restarts = (await unitCondition(node, unit)) === 'works' && (await recentRestarts(node, unit))
    const command = ['stays_up', unit, String(restarts)]
    const faultOf = () => unitFault(node, folder, unit)
    return restarts ? [{ state, command, isOwn: unit === layout.unit, faultOf }] : []
  }
  const probes = (await Promise.all(unitsOf(layout).map(watch))).flat()
  if (!layout.probe) return probes
  const faultOf = async (output: string) =>
    fault(node, folder, 'its check fails', { because: output || 'it has failed three times' }, layout.unit)
  return [...probes, { state, command: ['three_tries', ...layout.probe], isOwn: true, faultOf }]
}

/** Returns the last lines of each probe that fails. They have a script of their own, so they use up no other read's time. */
function runProbes(node: Host, probes: Probe[]): Promise<(string | undefined)[]> {
  const lines = probes.map(({ command }) => commandLine(command))
  const run = async () => {
    const { stdout } = await node.$({ timeout: TIMEOUT })`run_probes ${lines}`
    return probes.map((_, at) => {
      const [code = ''] = linesAfter(stdout, `${at} exit `)
      if (!INTEGER.test(code))
        throw failed(`Cannot read the results of the checks on ${node.name}`, {
          next: 'run the same command again',
        })
      return code === '0' ? undefined : plain(linesAfter(stdout, `${at} line `).slice(-5).join('; '))
    })
  }
  return node.cluster.facts.derive(`probes ${node.machine} ${lines}`, run)
}

/** Runs the checks, and watches each unit that may keep crashing, all at the same time. It changes the states. */
export async function probeNodes(nodes: [NodeState, Layout?][]): Promise<void> {
  const unread = (state: NodeState, error: unknown) => {
    Object.assign(state, { condition: 'unknown', delivery: undefined, problem: unlessInterrupted(error) })
    return []
  }
  const all = await Promise.all(
    nodes.map(([state, layout]) => probesOf(state, layout).catch(error => unread(state, error))),
  )
  const probeMachine = async (probes: Probe[]) => {
    const outputs = await runProbes(probes[0]!.state.node, probes)
    const blamed = new Set<NodeState>()
    for (const [at, { state, isOwn, faultOf }] of probes.entries()) {
      // The check of a unit that crashes fails too.
      if (outputs[at] === undefined || (isOwn && blamed.has(state))) continue
      const found = await faultOf(outputs[at])
      if (isOwn) state.condition = 'broken'
      if (isOwn && found) blamed.add(state)
      if (found) state.faults.push(found)
    }
  }
  await Promise.all(
    Map.groupBy(all.flat(), ({ state }) => state.node.machine)
      .values()
      .map(probes => probeMachine(probes).catch(error => probes.map(({ state }) => unread(state, error)))),
  )
}
