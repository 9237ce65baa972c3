import { validUrls } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import type { HostSpec } from '../inventory/cluster.ts'
import { bracket, url } from '../inventory/formats.ts'
import type { ListedMember } from './etcdctl-json.ts'
import type { ClusterState, Member } from './state.ts'
import { serving } from './state.ts'

// Matches etcd's member list with the hosts of the inventory.

/** The first advice if the cluster is ahead of the inventory. */
export const UPDATE_INVENTORY = ['if your inventory is old, update it:', command`git pull`]

/** A member's client URL for `etcdctl_at`, which chooses between http and https on the host. */
export const clientUrl = ({ address, cluster }: Host): string => url('http', address, cluster.etcd.clientPort)

/** `10.0.0.11:2380` */
export const peerEndpoint = ({ cluster, peerAddress }: Host): string =>
  `${bracket(peerAddress)}:${cluster.etcd.peerPort}`

/** Whether an entry has this peer endpoint, with any scheme. */
export const hasPeerEndpoint = (endpoint: string, { peerUrls }: ListedMember): boolean =>
  peerUrls.some(url => url.endsWith(`//${endpoint}`))

/** A member's entry. Before its first start an entry has no name. An unmanaged member may have another name and peer URL. */
export const listEntry = (
  member: Member,
  entries = member.cluster.lists[0]?.members ?? [],
): ListedMember | undefined => {
  const hasId = ({ id }: ListedMember) => id === member.status?.id
  const hasEndpoint = (entry: ListedMember) => hasPeerEndpoint(peerEndpoint(member), entry)
  // Each member chooses its name and URLs, so several entries can claim them.
  const best = (claims: ListedMember[]) => claims.find(hasId) ?? claims.find(hasEndpoint) ?? claims[0]
  return (
    best(entries.filter(({ name }) => name === member.name)) ??
    best(entries.filter(hasEndpoint)) ??
    (member.unmanaged && entries.find(hasId))
  )
}

/** Members of the cluster that the inventory does not list. */
export const unlistedMembers = ({ lists, members }: ClusterState): ListedMember[] =>
  (lists[0]?.members ?? []).filter(entry => !members.some(member => listEntry(member) === entry))

/** The host name or address in a URL, without brackets. */
export const hostIn = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, '')

/** A URL as an argument of `probe_ports`: `10.0.0.11/2380`. */
export const probeTarget = (url: string): string => `${hostIn(url)}/${new URL(url).port}`

/**
 * The host of an unlisted member, with the ssh settings of `like`. Undefined if the member never started.
 * A member chose this address, so the operator must agree before a login.
 */
export const hostAt = (
  like: HostSpec,
  { name, clientUrls: [url] }: Pick<ListedMember, 'name' | 'clientUrls'>,
): HostSpec | undefined => {
  const address = attempt(() => hostIn(url!))
  if (!name || !address) return undefined
  const machine = `${address}:${like.ssh.port ?? 22}`
  return { ...like, name, address, peerAddress: address, machine, ssh: { ...like.ssh, host: address } }
}

/** Whether any serving member has a connection to this member. */
export const isConnected = (state: ClusterState, { id }: ListedMember): boolean =>
  serving(state).some(member => member.status!.links.includes(id))

/** The option that makes `etcdctl` on any member ask this member. */
export const endpointOption = ({ address, cluster }: Host): string =>
  `--endpoints=${bracket(address)}:${cluster.etcd.clientPort}`

/** The member list has another peer address for this member than the inventory. */
export const hasNewPeerAddress = (member: Member): boolean => {
  const entry = listEntry(member)
  return entry !== undefined && !hasPeerEndpoint(peerEndpoint(member), entry)
}

/** The client URLs of the other members. Only the member list has those of a move, and there is no list without quorum. */
export const otherClientUrls = (member: Member): string[] => {
  const { lists, members } = member.cluster
  const listed = lists[0]?.members.filter(entry => entry !== listEntry(member))
  if (listed) return listed.flatMap(({ clientUrls }) => clientUrls)
  const others = members.filter(({ name }) => name !== member.name)
  return others.flatMap(({ settings }) => validUrls(settings?.['advertise-client-urls']?.split(',')))
}
