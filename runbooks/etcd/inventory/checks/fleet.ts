import { isIPv6 } from 'node:net'
import { type ClusterSpec, hostsOf } from '../cluster.ts'
import type { InventorySource } from '../errors.ts'
import { addressBits } from '../formats.ts'
import { type Reporter, reporterFor } from './reporter.ts'
import { keyOf } from './topology.ts'

// Conflicts between clusters. Each is reported for the later cluster.

type Owner = { cluster: ClusterSpec; name: string }
/** The virtual IPs so far, by their VRRP id. */
type Routers = Map<number, { name: string; bits: string; prefix: number }[]>

const sharedRouterId = ({ name, virtualAddress }: ClusterSpec, { error }: Reporter, routers: Routers) => {
  const { address, prefix, routerId } = virtualAddress!
  const bits = addressBits(address)
  const earlier = routers.getOrInsert(routerId, [])
  // The inventory does not describe networks, so assume at least a /24 or a /64.
  const network = (other: number) => bits.slice(0, Math.min(prefix, other, isIPv6(address) ? 64 : 24))
  const same = earlier.find(
    one => one.bits.length === bits.length && one.bits.startsWith(network(one.prefix)),
  )
  if (same)
    error(
      `virtualAddress ${address} has the same VRRP id as cluster ${same.name}, ${routerId}. Change virtualAddress.routerId`,
      'virtualAddress.routerId',
    )
  else earlier.push({ name, bits, prefix })
}

/** A machine is in one cluster only. A virtual IP and its VRRP id must be unique. */
export const checkFleet = (all: ClusterSpec[], source: InventorySource): void => {
  const machines = new Map<string, Owner>()
  const peers = new Map<string, Owner>()
  for (const cluster of all)
    for (const host of hostsOf(cluster)) {
      const { name, address, peerAddress } = host
      const owner = machines.getOrInsert(address, { cluster, name })
      peers.set(peerAddress, { cluster, name })
      if (owner.cluster !== cluster)
        reporterFor(cluster, source).error(
          `${name} has the address of ${owner.name} in cluster ${owner.cluster.name}, ${address}. A machine can be in one cluster only`,
          `${keyOf(host)}.address`,
        )
    }

  const virtualIps = new Map<string, string>()
  const routers: Routers = new Map()
  for (const cluster of all) {
    const address = cluster.virtualAddress?.address
    if (!address) continue
    const reporter = reporterFor(cluster, source)
    const refuse = (why: string) =>
      reporter.error(`virtualAddress ${address} ${why}. Choose an unused address`, 'virtualAddress.address')
    const owner = machines.get(address) ?? peers.get(address)
    if (owner)
      refuse(
        `is the address of ${owner.name}${owner.cluster === cluster ? '' : ` in cluster ${owner.cluster.name}`}`,
      )
    else if (virtualIps.has(address)) refuse(`is also used by cluster ${virtualIps.get(address)}`)
    else sharedRouterId(cluster, reporter, routers)
    virtualIps.set(address, cluster.name)
  }
}
