import { isIP } from 'node:net'
import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { validUrls } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { hostIn } from '../../cluster/member-list.ts'
import { inspect } from '../../cluster/state.ts'
import { type HostSpec, hostsOf } from '../../inventory/cluster.ts'
import type { ClientFolder } from '../access.ts'

// Which hosts the endpoints on a node lead to.

const withoutLoopback = (node: Host, host: string) =>
  /^(127\.|::1$|localhost$)/.test(host) ? node.address : host

export type Endpoint = { host: string; port: string }

/** Leaves out the entries that are neither a URL nor `host:port`. Loopback becomes the node's address. */
export const parseEndpoints = (node: Host, entries: string[]): Endpoint[] =>
  validUrls(entries.map(entry => `etcd://${entry.trim().replace(/^\w+:\/\/|\/$/g, '')}`)).map(url => ({
    host: withoutLoopback(node, hostIn(url).toLowerCase()),
    port: new URL(url).port || '2379',
  }))

/** The addresses and names at which clients can reach a host. */
export const namesOf = ({ address, addresses, name, hostname }: HostSpec): string[] =>
  [address, ...addresses, name, hostname ?? []].flat()

/** The addresses of the endpoints that answer, as the node resolves them. Not empty if any endpoint answers. */
const openAddresses = async (node: Host, endpoints: Endpoint[]): Promise<string[]> => {
  const answers = endpoints.flatMap(({ host, port }) =>
    (host === node.address ? [host, 'localhost'] : [host]).map(one =>
      node.output(sh`addresses_if_open ${one} ${port} || read_failed bash`),
    ),
  )
  return linesOf((await Promise.all(answers)).join('\n')).map(line => withoutLoopback(node, line))
}

/**
 * The node uses a running etcd that is not this cluster, as in a drill with a copy of the inventory.
 * With this cluster's endpoints, a client would lose its keys, and Patroni would start a second primary.
 */
export const usesOtherEtcd = async (
  node: Host,
  { user }: ClientFolder,
  entries: string[],
): Promise<Problem | undefined> => {
  const state = await inspect(node.cluster)
  // The member list also has the old members of a move.
  const listed = state.lists.flatMap(({ members }) =>
    members.flatMap(({ clientUrls }) => clientUrls.map(hostIn)),
  )
  // The names of the hosts and their `addresses` do not count: in a drill, they can lead to production.
  const own = new Set([
    ...hostsOf(state).flatMap(({ address, peerAddress }) => [address, peerAddress]),
    ...(state.virtualAddress ? [state.virtualAddress.address] : []),
    ...listed,
  ])
  const endpoints = parseEndpoints(node, entries)
  if (endpoints.some(({ host }) => own.has(host))) return

  const open = await openAddresses(node, endpoints)
  if (!open.length || open.some(address => own.has(address))) return
  const dnsNames = [...own].flatMap(host => (isIP(host) ? [] : { host, port: endpoints[0]!.port }))
  if ((await openAddresses(node, dnsNames)).some(address => isIP(address) && open.includes(address))) return
  return refused(`${user} on ${node.name} uses another etcd, which still answers`, {
    because: `none of its endpoints is a host of ${state.name}. With new endpoints, the client would lose its keys`,
    next: [
      'in a drill, remove nodes from the inventory. If this cluster replaces that etcd, stop that etcd.',
      'If the endpoints reach this cluster through a proxy or NAT, replace them with the addresses of all members. Then run the same command again',
    ],
  })
}
