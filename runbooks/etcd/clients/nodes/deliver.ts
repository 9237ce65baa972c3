import { EXIT } from '../../../../lib/errors/exit-codes.ts'
import {
  distinct,
  NO_CHANGE,
  Problem,
  stopIf,
  unlessInterrupted,
  warning,
} from '../../../../lib/errors/problem.ts'
import { isFailedRead } from '../../../../lib/ssh/read-error.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../../lib/steps/last-step.ts'
import { KEPT_CHANGE } from '../../../../lib/steps/rollback.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { count, linesOf, names } from '../../../../lib/util/text.ts'
import { inspect } from '../../cluster/state.ts'
import { refusesWrites } from '../../cluster/writes.ts'
import { revokedLocally } from '../../pki/local-record.ts'
import type { ClientFolder } from '../access.ts'
import { programOf } from '../programs/index.ts'
import { isOutdated, obstacleOf, problemOf, readNode, readNodes } from './delivery.ts'
import type { NodeState } from './layout.ts'
import { type Queue, roundsOf } from './rounds.ts'
import { hasDeadCertificate, type NodeTurn, reportFailedUnits, turnOf } from './turn.ts'

// Gives the nodes of each client its folder, in rounds: see rounds.ts. Only a node that works before, and fails afterwards,
// is rolled back and stops the delivery of its client. A broken node stops no other.

export type Options = {
  /** The clients whose old credentials end in any case. Their nodes are never rolled back. */
  ending?: ClientFolder[]
  /** Those of `ending` whose old credentials etcd already refuses. A plain service gets its files on all nodes together. */
  ended?: ClientFolder[]
  /** The clients whose running processes restart even without a change. */
  restarted?: (folder: ClientFolder) => boolean
}

/** What is left undone for a client. `failures` stay for the rest of the run, which does not repeat a stopped delivery. */
type Result = { obstacles: Problem[]; failures: Problem[]; broken: string[]; hasStopped?: boolean }

type Client = Queue & { folder: ClientFolder; isEnding: boolean; result: Result }

const includes = (folders: ClientFolder[] | undefined, { user }: ClientFolder): boolean =>
  folders?.some(one => one.user === user) ?? false

/** A node that a killed run has changed comes first, and a client that works comes last. */
const rankOf = async ({ isResumed, delivery }: NodeState): Promise<number> => {
  if (isResumed) return 0
  if (await delivery?.isLast?.()) return 3
  return delivery?.isDown ? 1 : 2
}

async function readClient(cluster: Cluster, folder: ClientFolder, options: Options): Promise<Client> {
  const states = await readNodes(cluster, [folder])
  const isEnding = includes(options.ending, folder)
  const restartsAll = options.restarted?.(folder) ?? false
  // The next node could fail in the same way as the unverified node.
  const isBlocked = !isEnding && states.some(({ isResumed, problem }) => isResumed && problem)
  const isDue = (state: NodeState) =>
    isOutdated(state) || (restartsAll && state.delivery?.processes.some(({ pid }) => pid))
  const pending = isBlocked ? [] : states.filter(isDue)
  const ranks = await Promise.all(pending.map(state => rankOf(state).catch(() => 3)))
  return {
    folder,
    isEnding,
    restartsAll,
    isLockedOut: !folder.program && includes(options.ended, folder),
    nodes: pending.toSorted((a, b) => ranks[pending.indexOf(a)]! - ranks[pending.indexOf(b)]!),
    result: { obstacles: states.flatMap(state => obstacleOf(state) ?? []), failures: [], broken: [] },
  }
}

/** One node in a round. Without a `turn`, its preparation has failed. */
type Attempt = { client: Client; state: NodeState; mayRollBack: boolean; turn?: NodeTurn; error?: unknown }

async function prepare(run: Run, client: Client, state: NodeState, revoked: Set<string>): Promise<Attempt> {
  let mayRollBack = !client.isEnding
  try {
    mayRollBack &&= !(await hasDeadCertificate(state, revoked))
    return { client, state, mayRollBack, turn: await turnOf(run, state, mayRollBack, client.restartsAll) }
  } catch (error) {
    return { client, state, mayRollBack, error }
  }
}

/** Stops the delivery of the client if its new files may be the cause. `isShared`: other clients may have the same node. */
async function recordFailure(
  { client, state, mayRollBack, turn }: Attempt,
  error: unknown,
  isShared: boolean,
): Promise<void> {
  const { node, folder } = state
  const { result } = client
  const problem = problemOf(error, node, folder)
  // The turns on one machine share the problem of a lost connection.
  const details = { ...problem.details }
  if (details.state === NO_CHANGE) details.state = `${node.name} is unchanged`
  if (problem.kind === KEPT_CHANGE && !turn?.worked())
    details.state += ', because its client did not work before'
  const after = node.unreachable ? undefined : await readNode(node, folder)
  // A resumed node was not tested before. Its rollback shows whether its old files work.
  const isBroken = problem.kind === KEPT_CHANGE || (state.isResumed && after?.isResumed)
  // Without a rollback, a client that has worked also keeps the change.
  if (isBroken && (state.isResumed ? mayRollBack : !turn?.worked())) result.broken.push(node.name)
  // A disk that has filled since the check is not a fault of the new files.
  const isOwnFault = isBroken || after?.problem?.kind === 'disk'
  if (mayRollBack && !isOwnFault) {
    const later = names(client.nodes.splice(0).map(one => one.node))
    details.state = [details.state, later && `${later} unchanged`].filter(Boolean).join('; ')
    result.hasStopped = true
  }
  const subject = new RegExp(`(?<=^|^the rollback of )(?=${RegExp.escape(node.name)} )`)
  const named = (text: string) =>
    isShared && problem.exit === EXIT.failed ? text.replace(subject, `${folder.user} on `) : text
  details.state &&= named(details.state)
  result.failures.push(new Problem(problem.exit, named(problem.message), { ...details, kind: problem.kind }))
}

/** `Deliver the files of billing to 10.0.0.41`, or `Deliver the files of 3 clients to 2 nodes` */
const titleOf = (states: NodeState[]): string => {
  const named = (all: string[], noun: string) =>
    new Set(all).size > 1 ? count(new Set(all).size, noun) : all[0]
  const [users, nodes] = [states.map(({ folder }) => folder.user), states.map(({ node }) => node.name)]
  return `Deliver the files of ${named(users, 'client')} to ${named(nodes, 'node')}`
}

async function deliverInRounds(run: Run, folders: ClientFolder[], options: Options, revoked: Set<string>) {
  const clients = await Promise.all(folders.map(folder => readClient(run.cluster, folder, options)))
  // Each question is about one node. --adopt asks about the files that it replaces.
  const rounds = await roundsOf(clients, run.options.confirm || run.options.adopt)
  for (let round = rounds.next(); round.length; round = rounds.next()) {
    const attempts = await Promise.all(round.map(({ queue, state }) => prepare(run, queue, state, revoked)))
    const ready = attempts.filter(({ turn }) => turn)
    const [title, turns] = [titleOf(ready.map(({ state }) => state)), ready.map(({ turn }) => turn!)]
    const errors = turns.length ? await run.together(title, turns) : undefined
    for (const attempt of attempts) {
      const error = attempt.turn ? errors?.get(attempt.turn) : attempt.error
      if (error) await recordFailure(attempt, error, clients.length > 1)
      else {
        rounds.passed(attempt.state)
        await reportFailedUnits(run, attempt.state)
      }
    }
  }
  return clients
}

/** An edit that needs a question comes after the files. So it can be rolled back, and never delays a certificate. */
async function finishClient(run: Run, client: Client, revoked: Set<string>): Promise<Result> {
  let { result } = client
  const { askToEdit, afterDelivery } = programOf(client.folder)
  if (result.hasStopped || client.isEnding) return result

  const nodes = () => readNodes(run.cluster, [client.folder])
  if (await askToEdit?.(run, await nodes())) {
    const [edited] = await deliverInRounds(run, [client.folder], {}, revoked)
    result = { ...edited!.result, failures: [...result.failures, ...edited!.result.failures] }
  }
  const leftToDo = !result.hasStopped && (await afterDelivery?.(run, await nodes()).catch(unlessInterrupted))
  return leftToDo ? { ...result, obstacles: [...result.obstacles, leftToDo] } : result
}

declare module '../../inventory/run-state.ts' {
  interface RunState {
    /** The result of each client, by its user. */
    deliveries?: Map<string, Result>
    /** Why etcd has refused writes at the start of a delivery. Any client can fail its test then. */
    noWrites?: Problem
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
  const { noWrites } = cluster.runState
  const causeOf = (failure: Problem) =>
    noWrites && failure.exit === EXIT.failed && !isFailedRead(failure) ? noWrites : failure
  return ofAllNodes(
    [...failures.map(causeOf), ...all.flatMap(one => one.obstacles.filter(({ level }) => level === 'fail'))],
    states || 'the work on etcd and on the other nodes is done',
  )
}

/** The failure at which the delivery of one of these folders has stopped. */
export const stoppedDelivery = (cluster: Cluster, folders: ClientFolder[]): Problem | undefined =>
  folders
    .map(({ user }) => cluster.runState.deliveries?.get(user))
    .find(result => result?.hasStopped)
    ?.failures.at(-1)

/** Whether a delivery of this run has found that the client on this node works neither with its old files nor with its new files. */
export const isBroken = ({ node, folder }: NodeState): boolean =>
  node.cluster.runState.deliveries?.get(folder.user)?.broken.includes(node.name) ?? false

async function reportUndelivered({ cluster, options, hasChanged, report }: Run) {
  for (const { obstacles } of cluster.runState.deliveries!.values()) {
    const notStarted = ofAllNodes(obstacles.filter(({ level }) => level === 'warn'))
    await report(notStarted && warning(notStarted.message, notStarted.details))
  }
  const problem = undelivered(cluster)
  if (!problem || !options.dryRun || !hasChanged()) return stopIf(problem)
  const message = `The real run would do its other work, and then fail for this:\n${problem.message}`
  await report(warning(message, { ...problem.details, state: undefined }))
}

/** Only for credentials.ts. A problem ends at most the delivery of its client, and fails the run after all other work. */
export async function deliver(run: Run, folders: ClientFolder[], options: Options = {}): Promise<void> {
  const { cluster } = run
  cluster.runState.deliveries ??= new Map()
  const known = cluster.runState.deliveries
  // With nothing to do, all nodes share their round trips.
  const hasWork = (await readNodes(cluster, folders)).some(isOutdated)
  const revoked = new Set(hasWork ? revokedLocally(cluster) : [])
  if (hasWork) cluster.runState.noWrites = await refusesWrites(await inspect(cluster))
  const due = folders.filter(
    folder => !known.get(folder.user)?.hasStopped || includes(options.ending, folder),
  )
  // Only plain services share their rounds. Patroni and Kubernetes follow, each client alone.
  const alone = due.filter(({ program }) => program).map(folder => [folder])
  for (const group of [due.filter(({ program }) => !program), ...alone]) {
    const answer = cluster.runState.editsEndpoints
    cluster.runState.editsEndpoints = false
    const clients = await deliverInRounds(run, group, options, revoked).finally(() => {
      cluster.runState.editsEndpoints = answer
    })
    for (const client of clients) {
      const before = known.get(client.folder.user)
      const result = await finishClient(run, client, revoked)
      // The steps since a failed read have left out work for its node. So it fails the run, also if this delivery has worked.
      const earlier = before ? [...before.obstacles.filter(isFailedRead), ...before.failures] : []
      known.set(client.folder.user, {
        ...result,
        failures: [...earlier, ...result.failures],
        broken: [...(before?.broken ?? []), ...result.broken],
      })
    }
  }
  atVeryEnd(run, reportUndelivered)
}
