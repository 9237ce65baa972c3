import { isIPv6 } from 'node:net'
import { addressesOf, interfaceWith } from '../../../lib/resources/network.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { isInNetwork } from '../inventory/formats.ts'

/** The interface in the virtual IP's subnet, or else `preferred`. The current place of the virtual IP does not count. */
const interfaceFor = async (host: Host, virtualIp: string, preferred: string) => {
  const inSubnet = (await addressesOf(host))
    .filter(({ address, prefix }) => address !== virtualIp && isInNetwork(virtualIp, `${address}/${prefix}`))
    .map(known => known.interface)
  return inSubnet.find(name => name === preferred) ?? inSubnet[0] ?? preferred
}

/** The values of keepalived.conf. An interface must have the host's address: 07-haproxy checks that first. */
export const keepalivedValues = async (host: Host) => {
  const { cluster } = host
  const { address, prefix, routerId, interface: configured } = cluster.virtualAddress!
  const vrrpInterface = (await interfaceWith(host, host.address))!
  const rank = cluster.loadBalancers.findIndex(({ name }) => name === host.name)
  return {
    cluster: cluster.name,
    virtualIp: address,
    prefixLength: prefix,
    isIpv6: isIPv6(address),
    virtualIpInterface: configured ?? (await interfaceFor(host, address, vrrpInterface)),
    vrrpInterface,
    routerId,
    priority: 250 - rank,
    ownAddress: host.address,
    peers: cluster.loadBalancers.toSpliced(rank, 1).map(peer => peer.address),
  }
}
