import {
  distinct,
  failed,
  NO_CHANGE,
  Problem,
  refused,
  runbookCommand,
  stopIf,
} from '../../../../lib/errors/problem.ts'
import { showLog } from '../../../../lib/ssh/arguments.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import type { Service } from '../../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { waitFor } from '../../../../lib/steps/wait.ts'
import { names } from '../../../../lib/util/text.ts'
import type { ClientFolder } from '../access.ts'
import { type PatroniKeys, readPatroniKeys } from '../patroni-keys.ts'
import { notPaused, pausePatroni } from '../pause.ts'
import {
  isOutdated,
  type NodeState,
  obstacleOf,
  problemOf,
  readDelivery,
  readNodes,
  rollbackName,
} from './delivery.ts'
import type { PatroniNode } from './layout.ts'

// Gives the nodes of a client its folder, one at a time. A node that fails is rolled back, and the later nodes stay unchanged.

/** Seconds for one node. kube-apiserver can take a minute to stop. */
const TIMEOUT = 300

/** A node that a killed run has changed comes first, and a client that works comes last. Patroni's primary is the very last. */
const rankOf = async (cluster: Cluster, { isResumed, delivery }: NodeState): Promise<number> => {
  if (isResumed) return 0
  if (!delivery?.patroni) return delivery?.isDown ? 1 : 2
  const { prefix, name, hasUpstream } = delivery.patroni
  const { leader } = await readPatroniKeys(cluster, prefix)
  // Without a leader, the first node that reaches etcd can become the primary.
  const isLast = leader ? String(leader.value) === name : hasUpstream
  return isLast ? 3 : 2
}

/** A restarted Patroni gets a new lease. If it was the leader, its key moves to that lease. */
const notBack = async (cluster: Cluster, { prefix, name }: PatroniNode, before: PatroniKeys) => {
  const { nodes, leader } = await readPatroniKeys(cluster, prefix)
  const lease = nodes.get(name)?.lease
  if (!lease || lease === before.nodes.get(name)?.lease)
    return failed(`Patroni (${prefix}) has not reached etcd`)
  return (
    String(before.leader?.value) === name &&
    leader?.lease !== lease &&
    failed(`Patroni (${prefix}) has not taken its lead again`)
  )
}

/** The restart of a ready kube-apiserver needs another that is ready, unless the control plane has only one node. */
const lastApiServer = async (cluster: Cluster, { node, folder, delivery }: NodeState) => {
  if (!delivery!.restarts.length || delivery!.isDown) return
  const others = (await readNodes(cluster, [folder])).filter(one => one.node.name !== node.name)
  if (!others.length || others.some(one => one.delivery && !one.delivery.isDown)) return
  return refused(`${node.name} has the last kube-apiserver that is ready, and its files need a restart`, {
    next: `repair ${names(others.map(one => one.node))}, or remove it from the nodes. Then run the same command again`,
  })
}

/** Pauses Patroni if this delivery restarts it. Returns the checks before and after that restart. */
const prepareRestart = async (run: Run, state: NodeState): Promise<Partial<Service>> => {
  const { cluster, options } = run
  const { patroni, restarts } = state.delivery!
  if (state.folder.program === 'kubernetes' && !options.dryRun) await stopIf(lastApiServer(cluster, state))
  if (!patroni || !restarts.some(({ name }) => name === patroni.unit)) return {}
  // A new cluster waits for etcd, and has nothing to protect.
  const needsPause = patroni.runsPostgres || (await readPatroniKeys(cluster, patroni.prefix)).isInitialized
  if (needsPause) await pausePatroni(run, patroni.prefix)
  const before = await readPatroniKeys(cluster, patroni.prefix)
  // A node that has lost etcd has no key. Only a restart can bring such a replica back, although it stops that replica.
  const needed =
    patroni.runsPostgres && !patroni.remembersPause && !patroni.upstream ? patroni.name : undefined
  return {
    blocked: () => needsPause && !options.dryRun && notPaused(cluster, patroni.prefix, needed),
    unavailable: () => waitFor(cluster, () => notBack(cluster, patroni, before), 60),
  }
}

async function deliverTo(run: Run, state: NodeState) {
  const { node, folder } = state
  const { files, test, restarts, check } = state.delivery!
  const verb = `Deliver the files of ${folder.user} to`
  const units = restarts.map(({ name }) => name).filter(name => name.includes('.'))
  const service: Service = {
    verb,
    unit: rollbackName(run.cluster, folder),
    files: files.map(({ path }) => path),
    timeout: TIMEOUT,
    isRunning: async () => true,
    order: async hosts => hosts,
    restart: () => sh`${[test ?? [], restarts.map(({ restart }) => restart), check ?? []].flat()}`,
    withoutRestart: {
      onFailure: [
        run.cluster.firewall.clients && [
          'if this node is new, open the firewall for it:',
          runbookCommand('all'),
        ],
        `find the cause on ${node.name}, then run the same command again${units.length ? ':' : '.'}`,
        units.map(unit => showLog(node, unit, 50)),
      ],
    },
    ...(await prepareRestart(run, state)),
  }
  // The pause can take a while, so the files are read again. An edit that needs another restart waits for the next run.
  const resources = async () => {
    const now = await readDelivery(node, folder)
    const isPlanned = now.restarts.every(({ name }) => restarts.some(one => one.name === name))
    await stopIf(
      !isPlanned &&
        failed(`${node.name} has changed during the delivery`, { next: 'run the same command again' }),
    )
    return now.changes.map(change => async () => change)
  }
  await run.rolling(`${verb} ${node.name}`, [node], resources, service)
}

/** What is left undone for a client. `hasFailed`: a step has failed, so this run must not try it again. */
type Result = { problems: Problem[]; hasFailed?: boolean }

/** A node that cannot be read delays no other node. */
async function deliverFolder(run: Run, folder: ClientFolder): Promise<Result> {
  const states = await readNodes(run.cluster, [folder])
  // The next node could fail in the same way as the unverified node.
  const isBlocked = states.some(({ isResumed, problem }) => isResumed && problem)
  const pending = isBlocked ? [] : states.filter(isOutdated)
  try {
    const ranks = new Map(
      await Promise.all(pending.map(async one => [one, await rankOf(run.cluster, one)] as const)),
    )
    pending.sort((a, b) => ranks.get(a)! - ranks.get(b)!)
    for (; pending[0]; pending.shift()) await deliverTo(run, pending[0])
    return { problems: states.flatMap(state => obstacleOf(state) ?? []) }
  } catch (error) {
    const [node, ...later] = pending.map(state => state.node)
    const problem = problemOf(error, node!, folder)
    const own = problem.details.state === NO_CHANGE ? `${node!.name} is unchanged` : problem.details.state
    problem.details.state = [own, later[0] && `${names(later)} unchanged`].filter(Boolean).join('; ')
    return { problems: [problem, ...states.flatMap(state => state.problem ?? [])], hasFailed: true }
  }
}

/** The last result of each client in this run. */
const results = new WeakMap<Cluster, Map<string, Result>>()

/** One problem with the messages and the advice of all nodes. */
export const ofAllNodes = (problems: Problem[], state?: string): Problem | undefined =>
  problems[0] &&
  new Problem(problems[0].exit, [...new Set(problems.map(({ message }) => message))].join('\n'), {
    ...problems[0].details,
    state,
    next: distinct(problems.slice(0, 10).map(({ details }) => details.next)),
  })

/** All that the deliveries of this run have left undone. */
export const undelivered = (cluster: Cluster): Problem | undefined => {
  const all = [...(results.get(cluster)?.values() ?? [])]
  const problems = all
    .toSorted((a, b) => Number(!a.hasFailed) - Number(!b.hasFailed))
    .flatMap(one => one.problems)
  const state = all.some(one => one.hasFailed) ? problems[0]?.details.state : undefined
  return ofAllNodes(problems, state || 'the work on etcd and on the other nodes is done')
}

const failIfUndelivered = ({ cluster }: Run) => stopIf(undelivered(cluster))

/** Delivers these folders. A problem ends only the delivery of its client, and fails the run after all other work. */
export async function deliver(run: Run, folders: ClientFolder[]): Promise<void> {
  const { cluster, atEnd } = run
  const known = results.get(cluster) ?? new Map<string, Result>()
  results.set(cluster, known)
  // With nothing to do, all nodes share their round trips.
  await readNodes(cluster, folders)
  for (const folder of folders)
    if (!known.get(folder.user)?.hasFailed) known.set(folder.user, await deliverFolder(run, folder))
  // The second call puts this behind all other last steps.
  atEnd(() => atEnd(failIfUndelivered))
}
