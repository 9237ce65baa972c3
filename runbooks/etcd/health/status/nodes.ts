import { runbookCommand } from '../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import { foldersWithNodes, isOutdated, obstacleOf, readNodes } from '../../clients/nodes/delivery.ts'
import type { NodeState } from '../../clients/nodes/layout.ts'
import { changedNodes, describeNodes } from '../../clients/nodes/record.ts'
import { askPrograms } from '../../clients/programs/index.ts'
import { type ClusterState, inspect, serving } from '../../cluster/state.ts'
import { type Findings, fail, warn } from '../finding.ts'
import type { Finding } from './table.ts'

const DELIVER = runbookCommand('13-client-access')

function* findingsOn(state: NodeState): Findings {
  const { node, folder, delivery } = state
  const obstacle = obstacleOf(state)
  if (isOutdated(state)) {
    const what =
      listedFew(
        delivery!.changes.map(({ resource }) => resource),
        3,
      ) || 'its last change is not verified'
    yield fail('node-outdated', `${folder.user} on ${node.name} is out of date: ${what}`, DELIVER)
  } else if (obstacle?.level === 'warn') {
    yield warn('node-not-started', obstacle.message, obstacle.details.next)
  } else if (obstacle) {
    const { because, next } = obstacle.details
    const kind = node.unreachable ? 'node-unreachable' : 'node-undeliverable'
    yield fail(kind, [obstacle.message, because].filter(Boolean).join(': '), [
      next,
      'To deliver its files:',
      DELIVER,
    ])
  }
}

/** Without etcd, it is unknown which login a node needs. */
const nodesOf = async (cluster: Cluster) =>
  foldersWithNodes(cluster).length && serving(await inspect(cluster)).length ? readNodes(cluster) : []

/** The nodes that do not use their client's folder, and those that the inventory no longer lists. */
export async function nodeFindings(cluster: Cluster): Promise<Finding[]> {
  const [nodes, { leaving }] = await Promise.all([nodesOf(cluster), changedNodes(cluster)])
  const removed = `${describeNodes(leaving)} can still connect, although the inventory lists no such node`
  return [
    ...nodes.flatMap(state => [...findingsOn(state)]),
    ...(leaving.length
      ? [fail('removed-node', removed, ['if your inventory is current, end that access:', DELIVER])]
      : []),
  ]
}

export const programFindings = (state: ClusterState) =>
  askPrograms(({ findings }) => findings?.(state, () => nodesOf(state)))
