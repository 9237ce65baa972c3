import { isIP, isIPv6 } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { listed } from '../../../../lib/util/text.ts'
import { type HostSpec, hostsOf, ipAddressesOf, type Port, portsOf } from '../cluster.ts'
import { LOOPBACK_PEER } from '../formats.ts'
import type { Check } from './reporter.ts'

// etcd FAQ, "What is failure tolerance?" and "What is maximum cluster size?"
const memberCount: Check = ({ name, members }, { error, warn }) => {
  const count = members.length
  const majority = Math.floor(count / 2) + 1
  if (count === 0)
    error(`cluster ${name} has no members. Add one line \`name: address\` for each under members`, 'members')
  else if (count === 1) warn('1 member: the cluster is lost if its machine is lost. Use 3', 'members')
  else if (count === 2) warn('2 members: the cluster stops if either member fails. Use 3', 'members')
  else if (count > 7)
    error(`${count} members: every write waits for ${majority} of them. Use at most 7`, 'members')
  else if (count % 2 === 0)
    warn(
      `${count} members survive ${count === 4 ? '1 failure' : '2 failures'}, the same as ${count - 1} members. Use ${count - 1} or ${count + 1}`,
      'members',
    )
}

const mixedFamilies: Check = ({ members }, { warn }) => {
  const addresses = members.filter(member => /^[\d.]+$|:/.test(member.peerAddress))
  const ipv6 = addresses.find(member => isIPv6(member.peerAddress))
  if (ipv6 && !addresses.every(member => isIPv6(member.peerAddress)))
    warn(
      `${ipv6.name} has an IPv6 address and other members have IPv4. All members must be able to connect to each other`,
      `members.${ipv6.name}.address`,
    )
}

/** A host's key in the file. */
export const keyOf = (host: HostSpec): string => `${host.role}s.${host.name}`

const addresses: Check = (cluster, { error, keyError }) => {
  for (const [at, host] of hostsOf(cluster).entries()) {
    const key = keyOf(host)
    const earlier = hostsOf(cluster).slice(0, at)
    const sameRole = earlier.filter(({ role }) => role === host.role)
    const isSame = (part: 'address' | 'peerAddress') => (other: HostSpec) => other[part] === host[part]
    const part = sameRole.some(isSame('address')) ? 'address' : 'peerAddress'
    const same = sameRole.find(isSame(part))
    // A member and a load balancer on one machine share one ssh session.
    const shared = earlier.find(({ address, role }) => address === host.address && role !== host.role)
    if (earlier.some(({ name }) => name === host.name))
      keyError(
        `${host.name} is already a member. Give the load balancer another name, even on the same machine`,
        key,
      )
    if (host.peerAddress === LOOPBACK_PEER && cluster.members.length > 1)
      error(
        `other members cannot reach ${host.name} at ${LOOPBACK_PEER}. Remove its peerAddress, and run 04-cluster before you add members`,
        `${key}.peerAddress`,
      )
    else if (same)
      error(
        `${host.name} has the ${part === 'address' ? '' : 'peer '}address of ${same.name}, ${host[part]}. Addresses must be unique`,
        `${key}.${part}`,
      )
    if (shared && !isDeepStrictEqual(host.ssh, shared.ssh))
      keyError(
        `${host.name} and ${shared.name} are one machine (${host.address}). Give both the same \`ssh\``,
        `${key}.ssh`,
      )
  }
}

/** No two programs on a machine share a port, including sshd. */
const distinctPorts: Check = (cluster, { error }) => {
  const hosts = hostsOf(cluster)
  for (const { address, ssh } of hosts) {
    const here = hosts.filter(host => host.address === address)
    const ports: Port[] = [['ssh.port', ssh.port ?? 22], ...here.flatMap(host => portsOf(cluster, host))]
    const free = [12_379, 12_380, 12_381, 12_382, 12_383].find(port => !ports.some(([, one]) => one === port))
    const where = here.length > 1 ? ` on the machine of ${listed(here.map(({ name }) => name))}` : ''
    for (const [key, port] of ports) {
      const [first = key] = ports.find(([, other]) => other === port) ?? []
      // Port 0 disables the statistics page.
      if (first !== key && port)
        error(
          `${key} and ${first} are both ${port}${where}. Set ${key} to a free port, such as ${free}`,
          key,
          first,
          `${keyOf(here.at(-1)!)}.ssh.port`,
        )
    }
  }
}

/** VRRP needs a single address family. */
const virtualAddress: Check = (cluster, { error, warn }) => {
  const { virtualAddress: virtual, loadBalancers } = cluster
  if (!virtual) return
  const { address, prefix } = virtual
  const addressError = (message: string) =>
    error(`virtualAddress ${address} ${message}`, 'virtualAddress.address')
  const family = (address: string) => (isIPv6(address) ? 'IPv6' : 'IPv4')
  const mismatched = loadBalancers.find(host => isIP(host.address) !== isIP(address))
  if (!loadBalancers.length) addressError('needs load balancers. Add loadBalancers, or remove it')
  else if (!isIPv6(address) && prefix > 32)
    error(`virtualAddress.prefix ${prefix} is too long for IPv4. Write 1 to 32`, 'virtualAddress.prefix')
  else if (mismatched)
    error(
      isIP(mismatched.address)
        ? `${mismatched.name} has an ${family(mismatched.address)} address, and virtualAddress is ${family(address)}. Use one address family for VRRP`
        : `${mismatched.name} has a DNS name, but virtualAddress needs IP addresses for VRRP. Write its IP address`,
      `${keyOf(mismatched)}.address`,
    )
  else if (loadBalancers.length === 1)
    warn(
      `virtualAddress ${address} cannot fail over with only one load balancer. Add a second`,
      'loadBalancers',
    )
}

const firewall: Check = (cluster, { has, error, keyError }) => {
  const { tool, ssh } = cluster.firewall
  const rule = ['firewall.clients', 'firewall.ssh'].find(has)
  if (rule && !has('firewall.tool'))
    return keyError(
      `${rule} has no effect without \`tool\`. Add \`tool: nftables\` or \`tool: ufw\` next to it`,
      rule,
    )
  if (tool === 'off' && cluster.monitoring.from.length)
    error(
      'monitoring.from opens a port without authentication, so it needs a firewall. Set `tool: nftables` under `firewall`. That filters only the ports of etcd and HAProxy',
      'monitoring.from',
    )
  if (tool === 'off') return
  for (const host of hostsOf(cluster).filter(host => !ipAddressesOf(host).length))
    error(
      `${host.name} has only the DNS name ${host.address}, but firewall rules need IP addresses. Add its IP address to ${host.name}.addresses`,
      `${keyOf(host)}.address`,
    )
  if (tool === 'nftables' && ssh.length)
    keyError(
      'firewall.ssh has no effect with nftables, which does not filter ssh. Remove it, or use ufw',
      'firewall.ssh',
    )
}

/** Finds conflicts between hosts, addresses and ports. */
export const TOPOLOGY_CHECKS = [
  memberCount,
  mixedFamilies,
  addresses,
  distinctPorts,
  virtualAddress,
  firewall,
]
