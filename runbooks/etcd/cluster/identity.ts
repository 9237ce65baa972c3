import { isIP } from 'node:net'
import { type Advice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { addressesOf, interfaceWith } from '../../../lib/resources/network.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { attempt, groupsOf } from '../../../lib/util/functions.ts'
import { names } from '../../../lib/util/text.ts'
import { normalizeAddress } from '../inventory/formats.ts'
import * as paths from '../inventory/paths.ts'
import { advertisedAddresses } from '../pki/advertised.ts'
import { hasProvidedCertificates } from '../pki/ca.ts'
import { covers, readableCertificates, san } from '../pki/certificate.ts'
import { readCaFiles } from '../pki/trusted-cas.ts'
import { isDiscoveryToken, withoutTimestamp } from './bootstrap-token.ts'
import type { MemberList } from './etcdctl-json.ts'
import { groupByCluster } from './groups.ts'
import { copiedEntry, hasNewPeerAddress, hostIn } from './member-list.ts'
import { idsInLog } from './member-status.ts'
import { otherPort } from './pending-ports.ts'
import { type ClusterState, hasManagedSettings, inspect, type Member, quorum } from './state.ts'

// Checks that the cluster on the hosts is the cluster in the inventory.

/** A member was set up under another cluster name. Certificates and backups depend on that name. */
export const renamedCluster = ({ members, etcd }: ClusterState): Problem | undefined => {
  const tokenOf = ({ settings }: Member) =>
    withoutTimestamp(settings?.['initial-cluster-token'] ?? etcd.token)
  // Then another name or token in the inventory would not fit these members.
  const othersMatch = members.some(one => one.hasData && one.settings && tokenOf(one) === etcd.token)
  for (const member of members) {
    const isManaged = hasManagedSettings(member)
    const token = tokenOf(member)
    if (!member.hasData || !isManaged || token === etcd.token || isDiscoveryToken(token)) continue
    return refused(`${member.name} was set up as a member of ${token}, not of ${etcd.token}`, {
      host: `${member.name} (${member.address})`,
      because: 'its initial-cluster-token differs. The token is the cluster name, unless etcd.token is set',
      next: othersMatch
        ? `correct the address of ${member.name} in the inventory. If initial-cluster-token was edited on that host, set it back to ${etcd.token}`
        : [
            `correct the cluster name or the addresses in the inventory, or set etcd.token: ${token}.`,
            'See “Change the name or the token” in docs/inventory.md',
          ],
    })
  }
}

const configuredPeerAddress = ({ settings }: Member): string => {
  const [url = ''] = (settings?.['initial-advertise-peer-urls'] ?? '').split(',')
  return attempt(() => hostIn(url)) ?? ''
}

/** An address of the member in the inventory that its settings or the member list do not have yet. */
export const newAddress = async (member: Member): Promise<string | undefined> => {
  if (member.unreachable || member.isBootstrapping) return
  if (member.hasWal && hasNewPeerAddress(member) && !otherPort(member, 'peer')) return member.peerAddress
  const known = await advertisedAddresses(member)
  return [member.peerAddress, member.address].find(
    one => known.length && !known.includes(normalizeAddress(one)),
  )
}

/** Peers or clients would reject a member at its new address. `next` is the command that reissues its certificates. */
export const uncoveredAddress = async (member: Member, next: Advice): Promise<Problem | undefined> => {
  const address = member.tlsPhase !== 'plain' && (await newAddress(member))
  if (!address) return
  const use = address === member.peerAddress ? 'peer' : 'server'
  const [leaf] = readableCertificates((await member.text(paths.pair(use).certificate)) ?? '')
  // A provided server certificate may have only DNS names.
  if (
    !leaf ||
    covers(leaf, san(address)) ||
    (use === 'server' && hasProvidedCertificates(member.cluster, 'client'))
  )
    return
  return refused(`The ${use} certificate of ${member.name} does not cover its new address ${address}`, {
    next,
  })
}

/** The member moves, and its machine no longer has the peer address that is in its settings. */
export const hasLostOldAddress = async (member: Member): Promise<boolean> => {
  const old = configuredPeerAddress(member)
  if (!isIP(old) || old === member.peerAddress) return false
  const addresses = await addressesOf(member)
  return addresses.length > 0 && !addresses.some(({ address }) => address === old)
}

/** A majority no longer has the addresses in the member list. Only a cluster with quorum can change that list. */
export const lostPeerAddresses = async ({ members }: ClusterState): Promise<Problem | undefined> => {
  const moved = await hostsWhere(
    members,
    member => member.hasData && !member.status && hasLostOldAddress(member),
  )
  if (moved.length < quorum(members.length)) return
  // The old prefix length is unknown. Routes to single addresses need none, and redirect no other traffic.
  const commands = await onAll(moved, async member => {
    const device = (await interfaceWith(member, member.peerAddress)) ?? 'eth0'
    const old = configuredPeerAddress(member)
    const peers = moved.map(configuredPeerAddress).filter(peer => peer !== old && isIP(peer) === isIP(old))
    return [
      // An IPv6 address cannot be the source of a route during its duplicate address detection.
      isIP(old) === 6
        ? `ip address add ${old}/128 dev ${device} nodad`
        : `ip address add ${old}/32 dev ${device}`,
      ...peers.map(peer => `ip route add ${peer} dev ${device} src ${old}`),
    ].map(script => onHost(member, script))
  })
  return refused(`${names(moved)} lost the peer addresses that are in the member list`, {
    because: 'the cluster needs quorum at the old addresses before its members can move',
    next: [
      'add each old address again, on an interface that the other members reach:',
      commands,
      'then move the members, and remove these addresses and routes afterwards:',
      runbookCommand('11-members'),
    ],
  })
}

/** Whether a serving member is in this list. */
export const isIn = (list: MemberList, { status }: Member): boolean =>
  list.members.some(({ id }) => id === status?.id)

/** The members that have a leader, by cluster. The largest cluster comes first. More than one cluster is a split. */
export const clustersOf = ({ members }: ClusterState): Member[][] => groupByCluster(members)

/** The members by the cluster ID in their write-ahead logs, the largest group first. Different IDs do prove different clusters. */
export const byClusterId = async (members: Member[]): Promise<Member[][]> => {
  const ids = (await onAll(members, idsInLog)).map(({ clusterId }) => clusterId)
  // A log that cannot be read proves nothing.
  return groupsOf(
    members,
    ids.map(id => id ?? ids.find(Boolean)),
  ).sort((a, b) => b.length - a.length)
}

/** The most members that can vote together. Hosts with the same member ID have one vote. */
export const distinctVoters = async (members: Member[]): Promise<Member[]> =>
  (await byClusterId(members))
    .map(group => group.filter(one => !one.id || one === group.find(({ id }) => id === one.id)))
    .sort((a, b) => b.length - a.length)[0] ?? []

/** The number of clusters, also of an unmanaged etcd. Such an etcd has no metrics port, so this reads it as 17-adopt does. */
export const countClusters = async (state: ClusterState): Promise<number> => {
  if (state.members.every(member => member.hasManagedUnit || !member.isActive))
    return clustersOf(state).length
  const cluster = { ...state, runState: { ...state.runState, adopting: true } }
  const members = state.members.map(member => ({ ...member, cluster }))
  // The unmanaged etcd has its own finding, also if its settings cannot be read.
  return clustersOf(await inspect({ ...cluster, members }).catch(() => state)).length
}

/** The host serves another cluster than the largest, or has the ID of another member. */
export const isOutsider = (member: Member): boolean =>
  copiedEntry(member) !== undefined || clustersOf(member.cluster).slice(1).flat().includes(member)

/** The members do not form one cluster, or have lost their peer addresses. */
export const severalClusters = async (state: ClusterState): Promise<Problem | undefined> => {
  const clusters = clustersOf(state)
  if (clusters.length < 2) return lostPeerAddresses(state)
  return refused('The members belong to different clusters', {
    output: clusters.map((members, at) => `cluster ${at + 1}: ${names(members)}`).join('\n'),
    next: ['each may have keys that the others lack. To see your choices:', runbookCommand('status')],
  })
}

export const CORRECT_ADDRESS = 'correct its address in the inventory, or remove the host from the inventory'

/** Where managed files name their cluster. */
const CLUSTER_NAMES = {
  [paths.unitFile]: /^Description=etcd member \S+ of (\S+)$/m,
  [paths.haproxyConfig]: /^# Load balancer for the etcd cluster (\S+)\./m,
  [paths.firewallUnitFile]: /^Description=Firewall .*, cluster (\S+)$/m,
}

/** The machine belongs to another cluster. It reads only files, so it also works while etcd is down. */
export const ofAnotherCluster = async (host: Host): Promise<Problem | undefined> => {
  const details = { host: `${host.name} (${host.address})`, next: CORRECT_ADDRESS }
  for (const [path, pattern] of Object.entries(CLUSTER_NAMES)) {
    const name = pattern.exec((await host.text(path)) ?? '')?.[1]
    if (name && name !== host.cluster.name)
      return refused(`${host.name} belongs to the cluster ${name}`, {
        ...details,
        because: `${path} has that name`,
      })
  }
  // Two clusters can have the same name.
  for (const { path, found, wanted, old } of await readCaFiles(host))
    if (wanted.length && found.length && old.length === found.length)
      return refused(`${host.name} belongs to a cluster with another CA`, {
        ...details,
        because: `${path} has none of the inventory's CAs`,
      })
}
