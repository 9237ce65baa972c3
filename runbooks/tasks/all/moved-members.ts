import { type Cluster, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import pki from '../../05-pki.ts'
import { advertisedAddresses } from '../../etcd/pki/advertised.ts'

export async function addressesInUse({ members }: Cluster) {
  return (await onAll(members, advertisedAddresses)).flat()
}

/** The certificates of a moved member need its old address until the member has restarted. */
export async function removeOldAddresses({ cluster, include }: Run, oldAddresses: string[]) {
  const addresses = await addressesInUse(cluster)
  if (oldAddresses.some(address => !addresses.includes(address))) await include(pki)
}
