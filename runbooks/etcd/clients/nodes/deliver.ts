import {
  distinct,
  failed,
  NO_CHANGE,
  Problem,
  runbookCommand,
  stopIf,
  unlessInterrupted,
  warning,
} from '../../../../lib/errors/problem.ts'
import { showLog } from '../../../../lib/ssh/arguments.ts'
import { isFailedRead } from '../../../../lib/ssh/read-error.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../../lib/steps/last-step.ts'
import { KEPT_CHANGE } from '../../../../lib/steps/rollback.ts'
import { KEPT, type Service } from '../../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf, names } from '../../../../lib/util/text.ts'
import { inspectCertificate } from '../../pki/certificate.ts'
import { revokedLocally } from '../../pki/local-record.ts'
import type { ClientFolder } from '../access.ts'
import { programOf } from '../programs/index.ts'
import {
  isOutdated,
  obstacleOf,
  problemOf,
  readDelivery,
  readNode,
  readNodes,
  rollbackName,
} from './delivery.ts'
import { readSmallFile } from './files.ts'
import type { NodeState } from './layout.ts'

// Gives the nodes of a client its folder, one at a time. Only a node that works before, and fails afterwards, is rolled
// back and stops the delivery. So bad files reach only one working node, and a broken node delays no other.

/** Seconds for the check of a client, and for a client that did not work before. */
const [CHECK_TIMEOUT, BROKEN_TIMEOUT] = [300, 30]
/** Seconds for one node. A unit can take minutes to stop, and to start. */
const TIMEOUT = 600

export type Options = {
  /** The clients whose old credentials end in any case. Their nodes are never rolled back. */
  ending?: ClientFolder[]
  /** Those of `ending` whose old credentials etcd already refuses. A plain service gets its files on all nodes together. */
  ended?: ClientFolder[]
  /** The clients whose running processes restart even without a change. */
  restarted?: (folder: ClientFolder) => boolean
}

/** A node that a killed run has changed comes first, and a client that works comes last. */
const rankOf = async ({ isResumed, delivery }: NodeState): Promise<number> => {
  if (isResumed) return 0
  if (await delivery?.isLast?.()) return 3
  return delivery?.isDown ? 1 : 2
}

/** Whether etcd refuses the certificate that a rollback would bring back, or is about to. */
const hasDeadCertificate = async ({ node, folder, delivery, isResumed }: NodeState, revoked: Set<string>) => {
  const { path } = delivery!.files[1]!
  const kept =
    isResumed && (await readSmallFile(node, `${KEPT}/${rollbackName(node.cluster, folder)}${path}`))
  const old = inspectCertificate((kept || (await readSmallFile(node, path))) ?? '')
  return old !== undefined && (revoked.has(old.serial) || old.notAfter < new Date())
}

async function deliverTo(run: Run, state: NodeState, mayRollBack: boolean, restartsAll = false) {
  const { cluster } = run
  const { node, folder, isResumed } = state
  const { ownPaths, processes, test, check, isDown, beforeRestarts } = state.delivery!
  const restarts = processes.filter(one => state.delivery!.restarts.includes(one) || (restartsAll && one.pid))
  const verb = `Deliver the files of ${folder.user} to`
  const units = restarts.map(({ name }) => name).filter(name => name.includes('.'))
  const others = async () => (await readNodes(cluster, [folder])).filter(one => one.node.name !== node.name)
  const checks = await beforeRestarts?.(run, restarts, others, !mayRollBack)

  let worked = true
  const service: Service = {
    verb,
    unit: rollbackName(cluster, folder),
    files: ownPaths,
    timeout: TIMEOUT,
    isRunning: async () => true,
    order: async hosts => hosts,
    // The files of a killed run are the new files, so a test would not show the old state.
    rollsBack: async () => {
      // With credentials that have ended, `test` can hang until its timeout.
      const before = [(mayRollBack && test) || [], check?.(0) ?? []].flat()
      if (isResumed) return mayRollBack
      worked =
        !isDown && (!before.length || (await node.change({ timeout: 120, nothrow: true })`${before}`).ok)
      return worked && mayRollBack
    },
    restart: () => {
      const seconds = worked ? CHECK_TIMEOUT : BROKEN_TIMEOUT
      return sh`${[test ?? [], restarts.map(({ restart }) => restart), check?.(seconds) ?? []].flat()}`
    },
    withoutRestart: {
      onFailure: [
        cluster.firewall.clients && ['if this node is new, open the firewall for it:', runbookCommand('all')],
        `find the cause on ${node.name}, then run the same command again${units.length ? ':' : '.'}`,
        units.map(unit => showLog(node, unit, 50)),
      ],
    },
    ...checks,
  }
  // A pause can take a while, so the files are read again. An edit that needs another restart waits for the next run.
  const resources = async () => {
    const now = await readDelivery(node, folder)
    const isPlanned =
      now.restarts.every(({ name }) => restarts.some(one => one.name === name)) &&
      now.ownPaths.every(path => ownPaths.includes(path))
    await stopIf(
      !isPlanned &&
        failed(`${node.name} has changed during the delivery`, { next: 'run the same command again' }),
    )
    return now.changes.map(change => async () => change)
  }
  const mustRestart = restartsAll ? [node] : []
  await run.rolling(`${verb} ${node.name}`, [node], resources, service, { mustRestart }).catch(error => {
    if (error.kind === KEPT_CHANGE && !worked)
      error.details.state += ', because its client did not work before'
    throw error
  })
  for (const { name } of processes.filter(one => one.hasFailed && !restarts.includes(one)))
    await run.report(
      warning(`${name} on ${node.name} has its new files. It had failed before, so it is not started`, {
        next: ['if it should run, find the cause, and start it:', showLog(node, name, 50)],
      }),
    )
}

/** What is left undone for a client. `failures` stay for the rest of the run, which does not repeat a stopped delivery. */
type Result = { obstacles: Problem[]; failures: Problem[]; broken: string[]; hasStopped?: boolean }

async function deliverFolder(run: Run, folder: ClientFolder, options: Options, revoked: Set<string>) {
  const states = await readNodes(run.cluster, [folder])
  const isEnding = options.ending?.some(({ user }) => user === folder.user) ?? false
  const result: Result = {
    obstacles: states.flatMap(state => obstacleOf(state) ?? []),
    failures: [],
    broken: [],
  }
  // The next node could fail in the same way as the unverified node.
  if (!isEnding && states.some(({ isResumed, problem }) => isResumed && problem)) return result

  const restartsAll = options.restarted?.(folder)
  const isDue = (state: NodeState) =>
    isOutdated(state) || (restartsAll && state.delivery?.processes.some(({ pid }) => pid))
  const pending = states.filter(isDue)
  const ranks = await Promise.all(pending.map(state => rankOf(state).catch(() => 3)))
  const order = pending.toSorted((a, b) => ranks[pending.indexOf(a)]! - ranks[pending.indexOf(b)]!)
  for (const [at, state] of order.entries()) {
    const { node } = state
    let mayRollBack = !isEnding
    try {
      mayRollBack &&= !(await hasDeadCertificate(state, revoked))
      await deliverTo(run, state, mayRollBack, restartsAll)
    } catch (error) {
      const problem = problemOf(error, node, folder)
      if (problem.details.state === NO_CHANGE) problem.details.state = `${node.name} is unchanged`
      result.failures.push(problem)
      const after = node.unreachable ? undefined : await readNode(node, folder)
      // A resumed node was not tested before. Its rollback shows whether its old files work.
      const isBroken = problem.kind === KEPT_CHANGE || (state.isResumed && after?.isResumed)
      if (isBroken) result.broken.push(node.name)
      // A disk that has filled since the check is not a fault of the new files.
      const isOwnFault = isBroken || after?.problem?.kind === 'disk'
      if (!mayRollBack || isOwnFault) continue
      const later = names(order.slice(at + 1).map(one => one.node))
      problem.details.state = [problem.details.state, later && `${later} unchanged`]
        .filter(Boolean)
        .join('; ')
      return { ...result, hasStopped: true }
    }
  }
  return result
}

/** An edit that needs a question comes after the files. So it can be rolled back, and never delays a certificate. */
async function deliverInPasses(run: Run, folder: ClientFolder, options: Options, revoked: Set<string>) {
  const { cluster } = run
  const { askToEdit, afterDelivery } = programOf(folder)
  const answer = cluster.runState.editsEndpoints
  cluster.runState.editsEndpoints = false
  let result = await deliverFolder(run, folder, options, revoked).finally(() => {
    cluster.runState.editsEndpoints = answer
  })
  if (result.hasStopped || options.ending?.some(({ user }) => user === folder.user)) return result

  if (await askToEdit?.(run, await readNodes(cluster, [folder]))) {
    const edited = await deliverFolder(run, folder, {}, revoked)
    result = { ...edited, failures: [...result.failures, ...edited.failures] }
  }
  const nodes = () => readNodes(cluster, [folder])
  const leftToDo = !result.hasStopped && (await afterDelivery?.(run, await nodes()).catch(unlessInterrupted))
  return leftToDo ? { ...result, obstacles: [...result.obstacles, leftToDo] } : result
}

declare module '../../inventory/run-state.ts' {
  interface RunState {
    /** The result of each client, by its user. */
    deliveries?: Map<string, Result>
  }
}

/** One problem with the message, the cause and the advice of each node. */
export const ofAllNodes = (all: Problem[], state?: string): Problem | undefined => {
  const problems = [...new Map(all.map(one => [one.message, one])).values()]
  const [first, second] = problems
  if (!first) return
  const withCause = ({ message, details: { because, output } }: Problem) =>
    [message, because ?? linesOf(output).slice(-2).join('; ')].filter(Boolean).join(': ')
  return new Problem(first.exit, second ? problems.map(withCause).join('\n') : first.message, {
    ...(!second && first.details),
    state,
    next: distinct(problems.slice(0, 10).map(({ details }) => details.next)),
  })
}

/** All that the deliveries of this run have left undone. */
export const undelivered = (cluster: Cluster): Problem | undefined => {
  const all = [...(cluster.runState.deliveries?.values() ?? [])]
  const failures = all.flatMap(one => one.failures)
  const states = [...new Set(failures.flatMap(({ details }) => details.state ?? []))].join('; ')
  return ofAllNodes(
    [...failures, ...all.flatMap(one => one.obstacles.filter(({ level }) => level === 'fail'))],
    states || 'the work on etcd and on the other nodes is done',
  )
}

/** The failure at which the delivery of one of these folders has stopped. */
export const stoppedDelivery = (cluster: Cluster, folders: ClientFolder[]): Problem | undefined =>
  folders
    .map(({ user }) => cluster.runState.deliveries?.get(user))
    .find(result => result?.hasStopped)
    ?.failures.at(-1)

/** Whether the client on this node works neither with its old files nor with its new files. */
export const isBroken = ({ node, folder, delivery }: NodeState): boolean =>
  Boolean(
    node.cluster.runState.deliveries?.get(folder.user)?.broken.includes(node.name) ||
      (delivery?.isDown && !delivery.changes.length),
  )

async function reportUndelivered({ cluster, report }: Run) {
  for (const { obstacles } of cluster.runState.deliveries!.values()) {
    const notStarted = ofAllNodes(obstacles.filter(({ level }) => level === 'warn'))
    await report(notStarted && warning(notStarted.message, notStarted.details))
  }
  await stopIf(undelivered(cluster))
}

/** Only for credentials.ts. A problem ends at most the delivery of its client, and fails the run after all other work. */
export async function deliver(run: Run, folders: ClientFolder[], options: Options = {}): Promise<void> {
  const { cluster } = run
  cluster.runState.deliveries ??= new Map()
  const known = cluster.runState.deliveries
  // With nothing to do, all nodes share their round trips.
  const hasWork = (await readNodes(cluster, folders)).some(isOutdated)
  const revoked = new Set(hasWork ? revokedLocally(cluster) : [])
  for (const folder of folders) {
    const before = known.get(folder.user)
    if (before?.hasStopped && !options.ending?.some(({ user }) => user === folder.user)) continue
    const result = await deliverInPasses(run, folder, options, revoked)
    // The steps since a failed read have left out work for its node. So it fails the run, also if this delivery has worked.
    const earlier = before ? [...before.obstacles.filter(isFailedRead), ...before.failures] : []
    known.set(folder.user, { ...result, failures: [...earlier, ...result.failures] })
  }
  atVeryEnd(run, reportUndelivered)
}
