import { isIP } from 'node:net'
import { join } from 'node:path'
import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { validUrls } from '../../../../lib/steps/answers.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { hostIn } from '../../cluster/member-list.ts'
import { type ClusterState, inspect } from '../../cluster/state.ts'
import type { HostSpec } from '../../inventory/cluster.ts'
import { localRecord } from '../../pki/local-record.ts'
import type { ClientFolder } from '../access.ts'
import { frontendsIn, hasServedOtherMembers, readKeptEndpoints } from '../kept-endpoints.ts'

// Which hosts the endpoints on a node lead to.

/** The `kind` of a refusal that --adopt lifts. */
export const NEEDS_ADOPT = 'needs-adopt'

const withoutLoopback = (node: Host, host: string) =>
  /^(127\.|::1$|localhost$)/.test(host) ? node.address : host

const portIn = (url: string) => /:(\d+)$/.exec(url)?.[1] ?? '2379'

export type Endpoint = { host: string; port: string }

/** Leaves out the entries that are neither a URL nor `host:port`. Loopback becomes the node's address. */
export const parseEndpoints = (node: Host, entries: string[]): Endpoint[] =>
  validUrls(entries.map(entry => `etcd://${entry.trim().replace(/^\w+:\/\/|\/$/g, '')}`)).map(url => ({
    host: withoutLoopback(node, hostIn(url).toLowerCase()),
    port: portIn(url),
  }))

/** The addresses and names at which clients can reach a host. */
export const namesOf = ({ address, addresses, name, hostname }: HostSpec): string[] =>
  [address, ...addresses, name, hostname ?? []].flat()

const keyOf = ({ host, port }: Endpoint) => `${host} ${port}`

/** The keys of the endpoints of each member, and those of all load balancers. */
const ownKeys = ({ members, loadBalancers, virtualAddress, etcd, haproxy, runState }: Cluster) => ({
  ofMembers: members.map(member => namesOf(member).map(name => `${name} ${etcd.clientPort}`)),
  ofBalancers: [
    ...[...loadBalancers.flatMap(namesOf), virtualAddress?.address].map(name => `${name} ${haproxy.port}`),
    ...(runState.keptEndpoints ?? []).map(url => `${hostIn(url)} ${portIn(url)}`),
  ],
})

/** Whether each of these endpoints is a host of this cluster, or its virtual IP. A kept endpoint counts after `originsOf`. */
export const areOwn = (node: Host, entries: string[]): boolean => {
  const own = Object.values(ownKeys(node.cluster)).flat(2)
  return entries.every(entry => parseEndpoints(node, [entry]).some(one => own.includes(keyOf(one))))
}

/** Whether these endpoints use TLS, and are all members. `orFewer`: or the load balancers, or the member on this node. */
export const areCurrent = (node: Host, entries: string[], orFewer = false): boolean => {
  if (!entries.length || !areOwn(node, entries) || entries.some(one => one.includes('http://'))) return false
  const { ofMembers, ofBalancers } = ownKeys(node.cluster)
  const endpoints = parseEndpoints(node, entries)
  const used = endpoints.map(keyOf)
  if (used.some(one => ofBalancers.includes(one))) return orFewer
  return (
    ofMembers.every(names => names.some(name => used.includes(name))) ||
    (orFewer && endpoints.every(({ host }) => host === node.address))
  )
}

/** The entries of a setting, which can be a list or a text with commas. */
export const entriesIn = (value: unknown): string[] =>
  [value].flat().flatMap(one => (typeof one === 'string' ? one.split(',').filter(entry => entry.trim()) : []))

/** The endpoints that answer, with their addresses as the node resolves them. */
export const openEndpoints = async (node: Host, endpoints: Endpoint[]): Promise<Endpoint[]> => {
  const probe = async ({ host, port }: Endpoint) =>
    linesOf(await node.output(sh`addresses_if_open ${host} ${port}`)).map(line => ({
      host: withoutLoopback(node, line),
      port,
    }))
  const onLoopback = endpoints.flatMap(one =>
    one.host === node.address ? { ...one, host: 'localhost' } : [],
  )
  return (await Promise.all([...endpoints, ...onLoopback].map(probe))).flat()
}

/** With load balancers, only the files of a program have the members. */
const WITH_ENDPOINTS = ['README.md', 'etcdctl.env', 'patroni.yml', 'kube-apiserver.flags']

/** The endpoints that any version of the folder has had. */
const formerEndpoints = (node: Host, folder: ClientFolder): Endpoint[] =>
  [folder.path, ...folder.previous()]
    .flatMap(path => WITH_ENDPOINTS.map(name => folder.store.textOf(join(path, name)) ?? ''))
    .flatMap(text => parseEndpoints(node, text.match(/(?<![\w.:[\]-])[\w.:[\]-]+:\d+/g) ?? []))

/** The member list also has the old members of a move. */
const listedEndpoints = (node: Host, { lists }: ClusterState) =>
  parseEndpoints(
    node,
    lists.flatMap(({ members }) => members.flatMap(one => one.clientUrls)),
  )

/**
 * `member`: the address or the name of a member. `listed`: a load balancer, the virtual IP, or one of a member's `addresses`.
 * `former`: a host that has left the inventory. `foreign`: this cluster has never had it, such as a team's own name or proxy.
 */
export type Origin = 'member' | 'listed' | 'former' | 'foreign'

export async function originsOf(node: Host, folder: ClientFolder, entries: string[]): Promise<Origin[]> {
  if (!entries.length) return []
  const { cluster } = node
  await readKeptEndpoints(cluster)
  const keysOf = (hosts: { address?: string; name: string; hostname?: string }[]) =>
    hosts.flatMap(one =>
      [one.address, one.name, one.hostname].map(host => `${host} ${cluster.etcd.clientPort}`),
    )
  const members = keysOf(cluster.members)
  const former = [
    ...[...listedEndpoints(node, await inspect(cluster)), ...formerEndpoints(node, folder)].map(keyOf),
    ...keysOf(localRecord(cluster).filter(({ kind }) => kind === 'member')),
  ]
  return entries.map(entry => {
    const [key = ''] = parseEndpoints(node, [entry]).map(keyOf)
    if (members.includes(key)) return 'member'
    if (areOwn(node, [entry])) return 'listed'
    return former.includes(key) ? 'former' : 'foreign'
  })
}

/**
 * The node uses an etcd that is not this cluster, as in a drill with a copy of the inventory.
 * With this cluster's endpoints, a client would lose its keys, and Patroni would start a second primary.
 */
export const usesOtherEtcd = async (
  node: Host,
  folder: ClientFolder,
  entries: string[],
): Promise<Problem | undefined> => {
  const { name, members, loadBalancers, etcd, haproxy, virtualAddress } = node.cluster
  const endpointsAt = (hosts: string[], port: number) => hosts.map(host => ({ host, port: String(port) }))
  const ofHosts = (hostsAt: (host: HostSpec) => string[]) => [
    ...endpointsAt(members.flatMap(hostsAt), etcd.clientPort),
    ...endpointsAt(loadBalancers.flatMap(hostsAt), haproxy.port),
  ]
  // The names of the hosts and their `addresses` do not count: in a drill, they can lead to production.
  const own = [
    ...ofHosts(({ address, peerAddress }) => [address, peerAddress]),
    ...endpointsAt(virtualAddress ? [virtualAddress.address] : [], haproxy.port),
  ]
  const isAmong = (all: Endpoint[]) => (one: Endpoint) => all.map(keyOf).includes(keyOf(one))
  const endpoints = parseEndpoints(node, entries)
  if (!endpoints.length || endpoints.some(isAmong(own))) return
  // Only now, because the members would be read again after each delivery.
  own.push(...listedEndpoints(node, await inspect(node.cluster)))
  if (endpoints.some(isAmong(own))) return
  // HAProxy keeps running on a machine that has left the inventory.
  const frontends = parseEndpoints(node, frontendsIn(node.cluster, [folder.path, ...folder.previous()]))
  const wasFrontend = endpoints.some(isAmong(frontends))
  if (wasFrontend && !(await hasServedOtherMembers(node.cluster))) return
  if (endpoints.some(isAmong(parseEndpoints(node, await readKeptEndpoints(node.cluster))))) return

  const open = await openEndpoints(node, endpoints)
  const ofNames = open.length
    ? await openEndpoints(
        node,
        own.filter(({ host }) => !isIP(host)),
      )
    : []
  if (open.some(isAmong([...own, ...ofNames.filter(({ host }) => isIP(host))]))) return
  const former = formerEndpoints(node, folder)
  // A new port of this cluster comes before the delivery. So the old port of a host can still answer.
  const isOldPort = (one: Endpoint) => isAmong(former)(one) && own.some(({ host }) => host === one.host)
  if (endpoints.some(open.length ? isOldPort : isAmong([...former, ...ofHosts(namesOf)]))) return
  return refused(
    `${folder.user} on ${node.name} uses another etcd, which ${open.length ? 'still answers' : 'does not answer now'}`,
    {
      kind: open.length ? undefined : NEEDS_ADOPT,
      because: `none of its endpoints is a host of ${name}. With new endpoints, the client would lose its keys`,
      next: [
        wasFrontend
          ? 'in a drill, remove nodes from the inventory. If the endpoints are former load balancers of this cluster, stop HAProxy there.'
          : `in a drill, remove nodes from the inventory. If this cluster replaces that etcd, ${open.length ? 'stop that etcd, and ' : ''}add --adopt.`,
        'If the endpoints reach this cluster through a proxy or NAT, replace them with the addresses of all members. Then run the same command again',
      ],
    },
  )
}
