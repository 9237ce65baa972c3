import { join } from 'node:path'
import { type Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { file, HEADER } from '../../../../lib/resources/files.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import { type ClusterSpec, nodeSpecs } from '../../inventory/cluster.ts'
import { nodeRecord } from '../../inventory/paths.ts'
import { type ClientFolder, revokedClients } from '../access.ts'

// The nodes that have got the credentials of a client, so that a run notices a node that the inventory no longer lists.
// The members have a copy, for a colleague's clone. Only the PKI directory retires a node, so a member cannot forge that.
//
//   billing 10.0.0.41 [retired | unreached]

export type RecordedNode = {
  user: string
  address: string
  isRetired?: boolean
  /** No run has logged in to it. It may still have got the credentials by hand. */
  isUnreached?: boolean
  /** Most members list it. If it is retired here, a colleague has given its access back. */
  isOnMembers?: boolean
}

/** A cluster can have 1000 clients, and 200 nodes. */
const MAX_LINES = 20_000

const localFile = ({ pki }: ClusterSpec) => join(pki.directory, 'nodes')
const keyOf = ({ user, address }: RecordedNode) => `${user} ${address}`

const parse = (text = ''): RecordedNode[] =>
  text.split('\n', MAX_LINES).flatMap(line => {
    const [, user, address, mark] =
      /^(\w[\w.@-]*) ([\w:][\w.:-]{0,252})(?: (retired|unreached))?$/.exec(line.trim()) ?? []
    if (!user || !address) return []
    return { user, address, isRetired: mark === 'retired', isUnreached: mark === 'unreached' }
  })

const format = (entries: RecordedNode[]) =>
  entries
    .map(one => `${keyOf(one)}${one.isRetired ? ' retired' : one.isUnreached ? ' unreached' : ''}\n`)
    .sort()
    .join('')

/** A later entry replaces an earlier entry of the same node. A login counts for ever. */
const merge = (entries: RecordedNode[]): RecordedNode[] =>
  [...Map.groupBy(entries, keyOf).values()].map(same => ({
    ...same.at(-1)!,
    isUnreached: same.every(({ isUnreached }) => isUnreached),
  }))

const readLocal = (cluster: Cluster) => parse(cluster.store.textOf(localFile(cluster)))

export async function readRecord(cluster: Cluster): Promise<RecordedNode[]> {
  const copies = await onAll(reachable(cluster.members), member => member.text(nodeRecord))
  const onMembers = copies.flatMap(text => parse(text).filter(({ isRetired }) => !isRetired))
  const counts = Map.groupBy(
    copies.flatMap(text => [...new Set(parse(text).map(keyOf))]),
    key => key,
  )
  return merge([...onMembers, ...readLocal(cluster)]).map(one => ({
    ...one,
    isOnMembers: (counts.get(keyOf(one))?.length ?? 0) > copies.length / 2,
  }))
}

const hasAccess = ({ isRetired, isOnMembers }: RecordedNode) => !isRetired || isOnMembers

const isListed = (cluster: ClusterSpec, { user, address }: RecordedNode) =>
  nodeSpecs(cluster, cluster.access![user]!).some(node => node.address === address)

/** `leaving` still have credentials that work, and `returning` are retired. Both belong to clients of the inventory. */
export async function changedNodes(cluster: Cluster) {
  const all = cluster.access ? await readRecord(cluster) : []
  const ofClients = all.filter(({ user }) => Object.hasOwn(cluster.access!, user))
  return {
    leaving: ofClients.filter(one => hasAccess(one) && !isListed(cluster, one)),
    returning: ofClients.filter(one => one.isRetired && isListed(cluster, one)),
  }
}

/** `10.0.0.41 (billing)`. A question names each node, and a cluster can have 200. */
export const describeNodes = (nodes: RecordedNode[]): string =>
  listedFew(
    nodes.map(({ user, address }) => `${address} (${user})`),
    200,
  )

/** An old inventory must not give a node its access back. */
export function retiredNode({ cluster, name, address }: Host, { user }: ClientFolder): Problem | undefined {
  const key = keyOf({ user, address })
  const record = cluster.store.cached('retired nodes', () => readLocal(cluster))
  if (!record.some(one => one.isRetired && keyOf(one) === key)) return
  return refused(`${name} was removed from the nodes of ${user}, so it gets no files`, {
    because: 'the inventory may be old',
    next: [
      "get the current inventory. If this node must get its access back, run this and type the cluster's name:",
      runbookCommand('13-client-access'),
    ],
  })
}

/** The step that adds or replaces `entries`, and forgets `forgotten`. It is not shown if the record has them. */
export async function recordNodes(run: Run, entries: RecordedNode[], forgotten: RecordedNode[] = []) {
  const { cluster, members, ensure } = run
  const before = await readRecord(cluster)
  const gone = new Set(forgotten.map(keyOf))
  let all = merge([...before, ...entries]).filter(one => !gone.has(keyOf(one)))
  if (format(all) !== (cluster.store.textOf(localFile(cluster)) ?? '')) {
    const revoked = new Set(revokedClients(cluster))
    all = all.filter(({ user }) => !revoked.has(user))
    // Without the lock, this run delivers nothing. The next run can copy what the members have.
    if (cluster.store.isWritable()) cluster.store.write(localFile(cluster), format(all))
  }
  const text = `${HEADER}\n${format(all.filter(hasAccess).map(one => ({ ...one, isRetired: false })))}`
  await ensure("Record the clients' nodes on the members", reachable(members), () => [file(nodeRecord, text)])
}
