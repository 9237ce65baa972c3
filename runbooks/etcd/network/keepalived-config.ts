import { isIPv6 } from 'node:net'
import { file, whole } from '../../../lib/resources/files.ts'
import { addressesOf, interfaceWith } from '../../../lib/resources/network.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { template } from '../config/template.ts'
import { isInNetwork } from '../inventory/formats.ts'
import { keepalivedConfig, keepalivedDropIn } from '../inventory/paths.ts'

/** keepalived's files. The cluster must have a `virtualAddress`. */
export const keepalivedSettings = async (host: Host): Promise<Resource[]> => [
  file(keepalivedDropIn, template('keepalived.service.d/etcd-runbooks.conf')),
  file(keepalivedConfig, template('keepalived.conf', await keepalivedValues(host)), {
    effective: whole,
    checkedBy: 'keepalived_accepts',
    from: 'keepalived',
  }),
]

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
