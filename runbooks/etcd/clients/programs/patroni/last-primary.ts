import { failed } from '../../../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../../../lib/steps/host.ts'
import { markerOf } from '../../../cluster/marker.ts'
import { inspect, serving } from '../../../cluster/state.ts'
import { nodeSpecs } from '../../../inventory/cluster.ts'
import { type ClientFolder, clientFolders, hasNodes } from '../../access.ts'
import { usesOtherEtcd } from '../../nodes/endpoints.ts'
import type { NodeFile } from '../../nodes/layout.ts'
import { findPatroniOn, readPostgres } from './find.ts'
import { readPatroniKeys } from './keys.ts'

// Which node of each Patroni cluster had the primary. A wrong guess loses rows, so each doubt leaves a cluster to its operator.

export type RestoredNode = { node: Host; name: string; unit: string; record: NodeFile }
export type KnownCluster = {
  folder: ClientFolder
  prefix: string
  primary: RestoredNode
  replicas: RestoredNode[]
}

/** After the first start with the restored data, etcd shows the nodes of the snapshot. */
export const showsCurrentNodes = async (cluster: Cluster) =>
  !serving(await inspect(cluster)).some(member => markerOf(member)?.stage === 'exchanged')

/** @throws Problem if the node does not show its Patroni */
async function readNode(node: Host, folder: ClientFolder) {
  const found = await findPatroniOn(node, folder)
  if (!found) throw failed(`Patroni does not run on ${node.name}`)
  // With SRV records, the node may use another etcd, as in a drill.
  if (!found.endpoints.length) throw failed(`Patroni on ${node.name} names no endpoint`)
  const other = await usesOtherEtcd(node, folder, found.endpoints)
  if (other) throw other
  const { patroni, record, prefix, name, values } = found
  return { node, unit: patroni.unit, record, prefix, name, ...(await readPostgres(node, values)) }
}
type Node = Awaited<ReturnType<typeof readNode>>

/** A primary that has lost etcd is read-only. But it is still the only node without an upstream, and the others follow it. */
async function lastPrimary(cluster: Cluster, prefix: string, nodes: Node[]): Promise<Node | undefined> {
  const isCurrent = serving(await inspect(cluster)).length > 0 && (await showsCurrentNodes(cluster))
  const keys = isCurrent ? await readPatroniKeys(cluster, prefix).catch(() => undefined) : undefined
  const names = new Set(nodes.map(({ name }) => name))
  if (names.size < nodes.length || [...(keys?.nodes.keys() ?? [])].some(name => !names.has(name))) return
  if (keys?.leader) return nodes.find(({ name }) => name === String(keys.leader!.value))

  const [first, second] = nodes.filter(({ hasUpstream }) => !hasUpstream)
  const followsListedNode = (one: Node) =>
    one === first || nodes.some(other => other !== one && other.address && other.address === one.upstream)
  return !second && nodes.every(followsListedNode) ? first : undefined
}

async function clustersOf(cluster: Cluster, folder: ClientFolder): Promise<KnownCluster[]> {
  const read = nodeSpecs(cluster, folder.access).map(async spec =>
    readNode(await cluster.visit(spec), folder),
  )
  // A node that cannot be read can have the primary of any cluster of this client.
  const all = await Promise.all(read).catch(() => [])
  const known = await Promise.all(
    [...Map.groupBy(all, ({ prefix }) => prefix)].map(async ([prefix, nodes]) => {
      const primary = await lastPrimary(cluster, prefix, nodes)
      return primary && { folder, prefix, primary, replicas: nodes.filter(one => one !== primary) }
    }),
  )
  return known.every(one => one !== undefined) ? known : []
}

declare module '../../../inventory/run-state.ts' {
  interface RunState {
    /** The answer of `knownClusters`. */
    patroniClusters?: Promise<KnownCluster[]>
  }
}

/** The Patroni clusters whose last primary the nodes show. The answer stays the same, unless the caller asks `again`. */
export function knownClusters(cluster: Cluster, { again = false } = {}): Promise<KnownCluster[]> {
  const folders = clientFolders(cluster).filter(folder => folder.program === 'patroni' && hasNodes(folder))
  const { runState } = cluster
  if (again || !runState.patroniClusters)
    runState.patroniClusters = Promise.all(folders.map(folder => clustersOf(cluster, folder))).then(all =>
      all.flat(),
    )
  return runState.patroniClusters
}
