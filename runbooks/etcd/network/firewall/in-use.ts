import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { validAddresses } from '../../../../lib/steps/answers.ts'
import { type Host, hostsWhere, reachable } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { newAddress } from '../../cluster/identity.ts'
import { hasNewPeerAddress, hostIn, listEntry, unlistedMembers } from '../../cluster/member-list.ts'
import { oldPort } from '../../cluster/pending-ports.ts'
import { type ClusterState, inspect } from '../../cluster/state.ts'
import { ipAddressesOf } from '../../inventory/cluster.ts'
import { firewallDirectory, firewallRules } from '../../inventory/paths.ts'
import { configuredPort } from '../haproxy.ts'
import { type OpenPort, openPorts } from './open-ports.ts'

// The firewall changes before etcd and HAProxy. So an old port or address keeps its rule until they have left it.

/** The managed rules of either tool. Empty without a managed firewall. */
export const installedRules = async (host: Host): Promise<string> =>
  (await Promise.all(Object.values(firewallRules).map(host.text))).join('')

/** Whether ufw is on, and these runbooks did not enable it. */
export const hasOwnUfw = async (host: Host): Promise<boolean> => {
  const paths = ['/etc/ufw/ufw.conf', `${firewallDirectory}/.ufw-was-off`]
  const [settings = '', marker] = await Promise.all(paths.map(host.text))
  return /^ENABLED=yes/m.test(settings) && marker === undefined
}

/** While a member moves, each member may still connect from its old network. A member that leaves keeps all its rules. */
async function oldPeers(host: Host) {
  const state = await inspect(host.cluster)
  const isMove = (await hostsWhere(state.members, newAddress)).length > 0
  const kept = [...unlistedMembers(state), ...state.members.filter(one => isMove && one.hasData)]
  if (!kept.length) return []
  return [...(await installedRules(host)).matchAll(/(?:saddr|from) (\S{1,45}) .{1,80}peers: ([\w.-]+)/g)]
    .filter(([, , label]) => kept.some(({ name }) => name === label))
    .flatMap(([, word = '', label = '']) => validAddresses([word]).map(address => ({ address, label })))
}

/** A member that leaves or is replaced votes until its removal. So new members must allow it too. */
function leavingPeers(state: ClusterState) {
  const replaced = state.members.filter(hasNewPeerAddress).map(member => listEntry(member)!)
  const known = state.members.flatMap(ipAddressesOf)
  // ufw fails on an IPv6 rule if IPv6 is off.
  return validAddresses(
    [...unlistedMembers(state), ...replaced].flatMap(({ peerUrls }) => peerUrls.map(hostIn)),
  )
    .filter(address => !known.includes(address) && known.some(one => isIP(one) === isIP(address)))
    .map(address => ({ address, label: 'in the member list' }))
}

/** `openPorts`, with the old ports and peer addresses that are still in use. */
export async function portsInUse(host: Host): Promise<OpenPort[]> {
  const { cluster, machine } = host
  const balancer = cluster.loadBalancers.find(one => one.machine === machine)
  const [state, haproxyPort, old] = await Promise.all([
    inspect(cluster),
    balancer && configuredPort(balancer),
    oldPeers(host),
  ])
  const peers = [...leavingPeers(state), ...old]
  const member = state.members.find(member => member.machine === machine)
  const current: Partial<Record<OpenPort['purpose'], number>> = {
    HAProxy: haproxyPort,
    ...(member && {
      clients: oldPort(member, 'client'),
      peers: oldPort(member, 'peer'),
      metrics: oldPort(member, 'metrics'),
    }),
  }
  return openPorts(cluster, machine).flatMap(wanted => {
    if (!wanted.port) return wanted
    const from =
      wanted.purpose === 'peers'
        ? [...new Map([...peers, ...wanted.from!].map(source => [source.address, source])).values()]
        : wanted.from
    return [...new Set([wanted.port, current[wanted.purpose] ?? wanted.port])].map(port => ({
      ...wanted,
      port,
      from,
    }))
  })
}

/** Whether the firewall has rules for ports or addresses that this run ends. */
export async function keepsOldRules({ cluster, hosts }: Run) {
  if (cluster.firewall.tool === 'off') return false
  const differing = await hostsWhere(
    reachable(hosts),
    async host => !isDeepStrictEqual(await portsInUse(host), openPorts(cluster, host.machine)),
  )
  return differing.length > 0
}
