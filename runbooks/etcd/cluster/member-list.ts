import { validUrls } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { peerScheme } from '../config/etcd-yaml.ts'
import type { HostSpec } from '../inventory/cluster.ts'
import { bracket, url } from '../inventory/formats.ts'
import type { ListedMember } from './etcdctl-json.ts'
import type { ClusterState, Member } from './state.ts'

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

const entriesOf = ({ lists }: ClusterState): ListedMember[] => lists[0]?.members ?? []

const isAt = (host: Host, entry: ListedMember): boolean => hasPeerEndpoint(peerEndpoint(host), entry)

/** The entry whose ID this host has, although its peer URL shows that it belongs to another host. */
export const copiedEntry = (
  member: Member,
  entries = [...entriesOf(member.cluster), ...member.cluster.sharedEntries],
): ListedMember | undefined => {
  const entry = entries.find(({ id }) => id === member.id)
  if (!entry || isAt(member, entry)) return
  // A member that moves has its old address in its settings.
  const configured = member.settings?.['initial-advertise-peer-urls']?.split(',')
  if (entry.peerUrls.some(url => configured?.includes(url))) return
  const isOfAnother =
    member.cluster.members.some(other => isAt(other, entry)) || entries.some(own => isAt(member, own))
  return isOfAnother ? entry : undefined
}

/** What ties a host to an entry, strongest first. A member can publish any name, so a name only finds the entry of a lost machine. */
const TIES: ((member: Member, entry: ListedMember, entries: ListedMember[]) => boolean)[] = [
  (member, entry, entries) => member.id === entry.id && !copiedEntry(member, entries),
  (member, entry) => isAt(member, entry) && member.name === entry.name,
  isAt,
  (member, entry) => member.name === entry.name,
]

/** A member's entry, by default in the largest cluster. No two hosts of the inventory have the same entry. */
export const listEntry = (member: Member, entries = entriesOf(member.cluster)): ListedMember | undefined => {
  const { members } = member.cluster
  const hosts = members.includes(member) ? members : [member, ...members]
  const found = new Map<Member, ListedMember>()
  for (const isTied of TIES)
    for (const host of hosts.filter(one => !found.has(one))) {
      const entry = entries.find(one => ![...found.values()].includes(one) && isTied(host, one, entries))
      if (entry) found.set(host, entry)
    }
  return found.get(member)
}

/** The host of the inventory that has this entry. */
export const hostOf = (
  state: ClusterState,
  entry: ListedMember,
  entries = entriesOf(state),
): Member | undefined => state.members.find(member => listEntry(member, entries) === entry)

/** Members of the cluster that the inventory does not list. */
export const unlistedMembers = (state: ClusterState): ListedMember[] =>
  entriesOf(state).filter(entry => !hostOf(state, entry))

/** A host with a copy of this member's data has published its own name and client URLs. They stay until this member restarts. */
export const hasNameOfCopy = (member: Member, entry = listEntry(member)): boolean =>
  (member.settings?.name ?? member.name) === member.name &&
  entry?.name !== member.name &&
  member.cluster.members.some(({ name }) => name === entry?.name)

const configuredClientUrls = ({ settings }: Member): string[] =>
  validUrls(settings?.['advertise-client-urls']?.split(','))

/** The entries of the other members, without what a copy has published in them. */
export const otherEntries = (member: Member): ListedMember[] =>
  entriesOf(member.cluster)
    .filter(entry => entry !== listEntry(member))
    .map(entry => {
      const host = hostOf(member.cluster, entry)
      if (!host || !hasNameOfCopy(host)) return entry
      return { ...entry, name: host.name, clientUrls: configuredClientUrls(host) }
    })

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

/** The peer URLs of these entries that `from` cannot connect to, as lines such as `10.0.0.1/2380 refused`. */
export const closedPeerUrls = async (from: Host, entries: ListedMember[]): Promise<string[]> => {
  const targets = entries.flatMap(({ peerUrls }) => peerUrls).map(probeTarget)
  return linesOf(await from.output(sh`probe_ports ${targets}`)).filter(line => !line.endsWith(' open'))
}

/** The option that makes `etcdctl` on any member ask this member. */
export const endpointOption = ({ address, cluster }: Host): string =>
  `--endpoints=${bracket(address)}:${cluster.etcd.clientPort}`

/** The member list has another peer address for this member than the inventory. */
export const hasNewPeerAddress = (member: Member): boolean => {
  const entry = listEntry(member)
  return entry !== undefined && !hasPeerEndpoint(peerEndpoint(member), entry)
}

/** The member list has a peer URL with http for a member that serves https, or the reverse. */
export const hasOtherScheme = (member: Member): boolean => {
  const { status, tlsPhase, hasUnverifiedChange, hasManagedUnit } = member
  // An interrupted migration updates the URL when it resumes.
  if (!status || !tlsPhase || !hasManagedUnit || hasUnverifiedChange) return false
  return listEntry(member)?.peerUrls.some(url => !url.startsWith(`${peerScheme(tlsPhase)}:`)) === true
}

/** The client URLs of the other members. Only the member list has those of a move, and there is no list without quorum. */
export const otherClientUrls = (member: Member): string[] => {
  const { lists, members } = member.cluster
  if (lists.length) return otherEntries(member).flatMap(({ clientUrls }) => clientUrls)
  return members.filter(({ name }) => name !== member.name).flatMap(configuredClientUrls)
}
