import { except, type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { protection } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { unownedCertificates } from '../../etcd/health/unowned-certificates.ts'
import { pair } from '../../etcd/inventory/paths.ts'
import { changesAddresses, LOAD_BALANCERS, mayEnd, VIRTUAL_IP } from '../../etcd/inventory/protections.ts'
import { configuredVirtualIp } from '../../etcd/network/virtual-ip.ts'
import { hasProvidedCertificates } from '../../etcd/pki/ca.ts'
import { keptNames } from '../../etcd/pki/host-names.ts'
import { lostNames } from '../../etcd/pki/losses.ts'

const losesNames = async (member: Host) => {
  const [installed, kept] = await Promise.all([member.text(pair('server').certificate), keptNames(member)])
  return lostNames(member, installed, kept.server).items.length
}

/**
 * A load balancer or the virtual IP stops working when the server certificates lose its address.
 * Without the cluster's name, `keptNames` keeps their names, and the renewal continues.
 */
export async function decideOnEndpoints(run: Run) {
  const { cluster } = run
  // After a disaster, the load balancers may be lost too.
  if (run.traits.restores || hasProvidedCertificates(cluster, 'client')) return
  const losing = await hostsWhere(reachable(run.members), losesNames)
  if (!losing.length) return
  const withVirtualIp = cluster.virtualAddress
    ? []
    : await hostsWhere(reachable(cluster.loadBalancers), configuredVirtualIp)
  const former = (await unownedCertificates(await inspect(cluster))).filter(
    ({ kind, isRetired }) => kind === 'load-balancer' && !isRetired,
  )
  const losses = [
    ...(withVirtualIp.length ? [protection(VIRTUAL_IP)] : []),
    ...(except(former, cluster.loadBalancers).length ? [protection(LOAD_BALANCERS)] : []),
  ]
  await mayEnd(
    run,
    losing.map(host => ({ host, losses })),
    changesAddresses(run),
  )
}
