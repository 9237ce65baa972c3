import { runbookCommand, toProblem } from '../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import {
  foldersWithNodes,
  isOutdated,
  type NodeState,
  obstacleOf,
  readNodes,
} from '../../clients/nodes/delivery.ts'
import { unlistedNodes } from '../../clients/nodes/ready.ts'
import { ownPauses } from '../../clients/pause.ts'
import { inspect, serving } from '../../cluster/state.ts'
import { type Findings, fail } from '../finding.ts'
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

/** A node that cannot be read has its own finding, and may be the missing one. */
async function unlisted(cluster: Cluster, nodes: NodeState[]): Promise<Finding[]> {
  if (nodes.some(({ problem, folder }) => problem && folder.program === 'patroni')) return []
  const prefixes = new Set(nodes.flatMap(({ delivery }) => delivery?.patroni?.prefix ?? []))
  const problems = await Promise.all([...prefixes].map(one => unlistedNodes(cluster, one).catch(toProblem)))
  return problems.flatMap(one => (one ? fail('node-undeliverable', one.message, one.details.next) : []))
}

/** The nodes that do not use their client's folder, and the pauses that a run has left. */
export async function nodeFindings(cluster: Cluster): Promise<Finding[]> {
  const pauses = await ownPauses(cluster).catch(error => toProblem(error))
  // Without etcd, it is unknown which login a node needs.
  const nodes =
    foldersWithNodes(cluster).length && serving(await inspect(cluster)).length ? await readNodes(cluster) : []
  return [
    ...nodes.flatMap(state => [...findingsOn(state)]),
    ...(await unlisted(cluster, nodes)),
    ...(Array.isArray(pauses)
      ? pauses.map(prefix =>
          fail(
            'patroni-paused-by-run',
            `A run has paused Patroni (${prefix}), so PostgreSQL has no automatic failover`,
            ['if that run has ended, run it again. Or end its pause with:', DELIVER],
          ),
        )
      : [fail('unreadable', pauses.message)]),
  ]
}
