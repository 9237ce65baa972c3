import { isIP } from 'node:net'
import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { type Problem, paste, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { clientsOf } from '../../etcd/clients/endpoints.ts'
import { undelivered } from '../../etcd/clients/nodes/deliver.ts'
import { foldersWithNodes, problemOf, readNodes } from '../../etcd/clients/nodes/delivery.ts'
import { openEndpoints, originsOf, parseEndpoints } from '../../etcd/clients/nodes/endpoints.ts'
import type { NodeState } from '../../etcd/clients/nodes/layout.ts'
import { sourceAddresses } from '../../etcd/clients/nodes/ready.ts'
import { describeCause } from '../../etcd/clients/plan/refusals.ts'
import { programOf } from '../../etcd/clients/programs/index.ts'
import type { EndpointList } from '../../etcd/clients/programs/program.ts'
import type { ListedMember } from '../../etcd/cluster/etcdctl-json.ts'
import { unlistedVoters } from '../../etcd/cluster/liveness.ts'
import { unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { hasCorruptAlarm } from '../../etcd/cluster/writes.ts'
import { url } from '../../etcd/inventory/formats.ts'

// A program can have several lists of endpoints, and needs each of them. Its connections do not show that, but its flags do.

const STATE = 'no serving member was removed'
const ANYWAY = [
  'To remove the members anyway, for example after a theft:',
  runbookCommand('11-members', '--clients-updated'),
]

/** `needs`: the members without which the list has no endpoint. `hasFrontend`: a load balancer or a team's own endpoint stays. */
async function judgeList({ node, folder }: NodeState, { entries }: EndpointList, leaving: ListedMember[]) {
  const origins = await originsOf(node, folder, entries)
  const memberAt = (host: string) =>
    leaving.find(
      ({ name, clientUrls }) =>
        name === host || parseEndpoints(node, clientUrls).some(one => one.host === host),
    )
  const judgeEntry = async (entry: string, at: number) => {
    const [origin, [endpoint]] = [origins[at], parseEndpoints(node, [entry])]
    if (!endpoint) return {}
    if (origin === 'member' || origin === 'listed') return { stays: origin }
    if (origin === 'former') return { members: [memberAt(endpoint.host)] }
    const open = await openEndpoints(node, [endpoint])
    // A team's name can be that of a single member. An address that does not answer is that of a forgotten member.
    const members = open.flatMap(({ host }) => (isIP(host) ? [memberAt(host)] : []))
    if (members.length && members.every(Boolean)) return { members }
    return open.length || !isIP(endpoint.host) ? { stays: origin } : {}
  }
  const all = await Promise.all(entries.map(judgeEntry))
  return {
    needs: all.some(({ stays }) => stays)
      ? []
      : leaving.filter(member => all.some(({ members }) => members?.includes(member))),
    hasFrontend: all.some(({ stays }) => stays && stays !== 'member'),
  }
}

type Stranded = { state: NodeState; list: EndpointList; needs: ListedMember[] }

async function wouldStrand(cluster: Cluster, stranded: Stranded[], isDelivered: boolean) {
  const urls = serving(await inspect(cluster)).map(({ address }) =>
    url('https', address, cluster.etcd.clientPort),
  )
  const cause = isDelivered
    ? undelivered(cluster)
    : stranded.find(({ state }) => state.problem)?.state.problem
  const places = Map.groupBy(stranded, ({ list }) => list.name)
    .entries()
    .map(([name, own]) => `${name} on ${listed([...new Set(own.map(({ state }) => state.node.name))])}`)
  const needed = new Set(stranded.flatMap(({ needs }) => needs))
  return refused(`Without ${names([...needed])}, no endpoint is left in ${listed([...places])}`, {
    because: cause && describeCause(cause),
    state: [isDelivered && cause?.exit === EXIT.failed && cause.details.state, STATE]
      .filter(Boolean)
      .join('; '),
    next: [
      cause?.details.next,
      `${cause ? 'Or add' : 'add'} these members to that list, and restart the program on one node at a time. Then run the same command again:`,
      [...new Set(stranded.map(({ list }) => urls.join(list.separator)))].map(paste),
      ANYWAY,
    ],
  })
}

const notRead = (node: Host, cause: Problem) =>
  refused(`Cannot read the endpoints on ${node.name}, which is connected to a member that leaves`, {
    because: describeCause(cause),
    state: STATE,
    next: [cause.details.next, ANYWAY],
  })

/**
 * Refuses to remove a serving member that a list on a node needs. `hosts` are those of the members that leave.
 * `isDelivered`: the run has made its edits. Also returns the addresses whose connections need no check (`safe`),
 * and the clients whose lists are `known`.
 */
export async function checkEndpointLists(cluster: Cluster, hosts: Host[], isDelivered: boolean) {
  const state = await inspect(cluster)
  const folders = foldersWithNodes(cluster).filter(folder => programOf(folder).endpointLists)
  if (!folders.length || !unlistedMembers(state).length) return { safe: [], known: [] }
  const [nodes, voters, isCorrupt] = await Promise.all([
    readNodes(cluster, folders),
    unlistedVoters(state),
    hasCorruptAlarm(state),
  ])
  const judgeNode = async (one: NodeState) => {
    const { node, folder, delivery } = one
    try {
      const lists = await programOf(folder).endpointLists!(node)
      const judged = await Promise.all(
        lists.map(async list => ({ list, ...(await judgeList(one, list, voters)) })),
      )
      const isEdited = !isDelivered && delivery !== undefined && !delivery.keepsEndpoints
      return {
        one,
        lists: judged.map(own => (isEdited && own.list.isEditable ? { ...own, needs: [] } : own)),
      }
    } catch (error) {
      return { one, lists: [], unread: problemOf(error, node, folder) }
    }
  }
  const all = await Promise.all(nodes.map(judgeNode))
  const read = all.filter(({ lists }) => lists.length)
  const known = read.map(({ one }) => one.folder.user)
  // A corrupt cluster accepts no writes. So its clients gain nothing from the member.
  if (isCorrupt) return { known, safe: await sourceAddresses(nodes) }

  const stranded = all.flatMap(({ one, lists }) =>
    lists.flatMap(({ list, needs }) => (needs.length ? { state: one, list, needs } : [])),
  )
  const unread = voters.length ? all.filter(({ unread }) => unread) : []
  const connected = unread.length ? (await onAll(reachable(hosts), clientsOf)).flat() : []
  const hidden = unread.find(({ one }) => connected.includes(one.node.address))
  const behindFrontend = read.filter(({ lists }) => lists.every(({ hasFrontend }) => hasFrontend))
  return {
    known,
    safe: await sourceAddresses(behindFrontend.map(({ one }) => one)),
    refusal: stranded.length
      ? await wouldStrand(cluster, stranded, isDelivered)
      : hidden && notRead(hidden.one.node, hidden.unread!),
  }
}
