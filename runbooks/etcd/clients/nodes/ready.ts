import { isIP } from 'node:net'
import { EXIT } from '../../../../lib/errors/exit-codes.ts'
import { Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { addressesOf } from '../../../../lib/resources/network.ts'
import { asName } from '../../../../lib/steps/answers.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import { clientFolders, hasNodes } from '../access.ts'
import { leadsTo } from '../namespace.ts'
import { readPatroniKeys } from '../patroni-keys.ts'
import { undelivered } from './deliver.ts'
import { foldersWithNodes, isOutdated, type NodeState, obstacleOf, readNodes } from './delivery.ts'

// What the nodes show, where the operator would otherwise confirm with --clients-updated.

/** Why a node does not use the current folder. A dry run counts the changes that it has shown. */
export const notCurrent = (state: NodeState): Problem | undefined => {
  const { node, folder, delivery } = state
  const isPlanned =
    Boolean(delivery?.changes.length) && delivery!.changes.every(({ resource }) => node.wouldChange(resource))
  if (!isOutdated(state) || isPlanned) return obstacleOf(state)
  return refused(`${node.name} does not use the current folder of ${folder.user}`, {
    next: runbookCommand('13-client-access'),
  })
}

/** Refuses a step that would cut off each node with an earlier folder. */
export async function requireCurrentNodes({ cluster, checkRealRun }: Run, title: string, state: string) {
  const folders = clientFolders(cluster).filter(hasNodes)
  if (!folders.length) return
  const problem = undelivered(cluster) ?? (await readNodes(cluster, folders)).map(notCurrent).find(Boolean)
  const own = problem?.exit === EXIT.failed ? `${problem.details.state}; ${state}` : state
  await checkRealRun(
    title,
    problem && new Problem(problem.exit, problem.message, { ...problem.details, state: own }),
  )
}

/** The addresses from which these nodes can connect. Only a node with a DNS name is asked, because its answer can be false. */
export const sourceAddresses = async (states: NodeState[]): Promise<string[]> => {
  const sourcesOf = async ({ node }: NodeState) => [
    ...[node.address, node.peerAddress, ...node.addresses],
    ...(isIP(node.address) ? [] : (await addressesOf(node).catch(() => [])).map(({ address }) => address)),
  ]
  return (await Promise.all(states.map(sourcesOf))).flat()
}

/**
 * The addresses of the nodes that lose no endpoint when a member leaves. Only Patroni's connection does not show that
 * after the delivery: it connects to any one member. No run changes the endpoints of kube-apiserver.
 */
export const followNewEndpoints = async (cluster: Cluster, isDelivered: boolean): Promise<string[]> => {
  const follows = (state: NodeState) =>
    isDelivered
      ? state.folder.program === 'patroni' && !notCurrent(state)
      : state.folder.program !== 'kubernetes' && !obstacleOf(state)
  const all = await readNodes(cluster)
  // Another client on the same machine still counts.
  const others = all.filter(state => state.folder.program === 'kubernetes' && obstacleOf(state))
  return sourceAddresses(
    all.filter(state => follows(state) && !others.some(({ node }) => node.machine === state.node.machine)),
  )
}

/** The nodes of the clients that use this Patroni cluster. */
export const nodesOfPatroni = (cluster: Cluster, prefix: string): Promise<NodeState[]> =>
  readNodes(
    cluster,
    foldersWithNodes(cluster).filter(({ access }) => leadsTo(access, 'patroni', prefix)),
  )

/** Patroni has a running node that no delivery reaches. */
export const unlistedNodes = async (cluster: Cluster, prefix: string): Promise<Problem | undefined> => {
  const [states, { nodes }] = await Promise.all([
    nodesOfPatroni(cluster, prefix),
    readPatroniKeys(cluster, prefix),
  ])
  const found = states.flatMap(({ delivery }) =>
    delivery?.patroni?.prefix === prefix ? delivery.patroni.name : [],
  )
  const missing = [...nodes.keys()].filter(name => !found.includes(name))
  if (!missing.length) return
  return (
    states.find(({ problem }) => problem)?.problem ??
    refused(
      `Patroni (${prefix}) also runs as ${listedFew(missing.map(asName))}, which no run can give its files`,
      {
        next: 'add each machine of this Patroni cluster to its nodes in the inventory. Then run the same command again',
      },
    )
  )
}
