import { isIP } from 'node:net'
import { type Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { addressesOf } from '../../../../lib/resources/network.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { programOf } from '../programs/index.ts'
import { isOutdated, obstacleOf, readNodes } from './delivery.ts'
import type { NodeState } from './layout.ts'

// What the nodes show, where the operator would otherwise confirm with --clients-updated.

/** A dry run counts the changes that it has shown. */
const isPlanned = ({ node, delivery }: NodeState): boolean =>
  Boolean(delivery?.changes.length) && delivery!.changes.every(({ resource }) => node.wouldChange(resource))

/** Whether the end of its credentials can harm this node. */
export const mayWork = ({ condition }: NodeState): boolean => condition === 'works' || condition === 'unknown'

/** Whether the client on this node may still use other credentials than those in its folder. */
export const lacksCredentials = (state: NodeState): boolean => {
  const { delivery, condition, isResumed } = state
  if (!delivery || condition === 'unknown' || delivery.leftToDo?.kind === 'no-user') return true
  const ofEndpoints = delivery.files.flatMap(file => (file.changesEndpoints ? `file ${file.path}` : []))
  const isDue = delivery.changes.some(({ resource }) =>
    resource.startsWith('file ') ? !ofEndpoints.includes(resource) : !ofEndpoints.length,
  )
  return Boolean(isDue || isResumed) && !isPlanned(state)
}

/** Why a node does not use the current folder. */
export const notCurrent = (state: NodeState): Problem | undefined => {
  const { node, folder } = state
  if (!isOutdated(state) || isPlanned(state)) return obstacleOf(state)
  return refused(`${node.name} does not use the current folder of ${folder.user}`, {
    next: runbookCommand('13-client-access'),
  })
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
 * The addresses of the nodes that lose no endpoint when a member leaves. After the delivery, the connections of most
 * programs show that. So only those with one connection count then.
 */
export const followNewEndpoints = async (cluster: Cluster, isDelivered: boolean): Promise<string[]> => {
  const follows = (state: NodeState) =>
    !state.delivery?.keepsEndpoints &&
    (isDelivered ? programOf(state.folder).hasOneConnection && !notCurrent(state) : !obstacleOf(state))
  const all = await readNodes(cluster)
  // Another client on the same machine still counts.
  const others = all.filter(state => state.delivery?.keepsEndpoints && obstacleOf(state))
  return sourceAddresses(
    all.filter(state => follows(state) && !others.some(({ node }) => node.machine === state.node.machine)),
  )
}
