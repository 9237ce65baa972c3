import type { Host } from '../../../lib/steps/host.ts'
import { ofAnotherCluster } from '../../etcd/cluster/identity.ts'
import type { ClusterState } from '../../etcd/cluster/state.ts'
import { isRevocable } from '../../etcd/health/unowned-certificates.ts'
import { unitFile } from '../../etcd/inventory/paths.ts'
import type { Recorded } from '../../etcd/pki/local-record.ts'
import { revokedOnMembers } from '../../etcd/pki/revocation.ts'
import { readSerialRecord, serialsOf } from '../../etcd/pki/serial-record.ts'
import { ofFormerMembers } from '../../etcd/service/revoke.ts'

// Machines that left the cluster or were replaced, and the certificates that they still have.

/** Members that an interrupted run removed. Revocation is the last step, so their hosts may not be retired yet. */
export const halfRetired = async (state: ClusterState): Promise<Recorded[]> => {
  const [former, revoked] = await Promise.all([ofFormerMembers({ cluster: state }), revokedOnMembers(state)])
  const due = former
    .filter(isRevocable)
    .filter(
      ({ name, address, serial, isUnconfirmed, isRetired }) =>
        !revoked.includes(serial) &&
        !isUnconfirmed &&
        !isRetired &&
        !state.members.some(host => host.name === name || host.address === address),
    )
  return [...new Map(due.map(one => [one.name, one])).values()]
}

/** The host at a former member's address has only unknown certificates: it now belongs to another cluster. */
const isReused = async (host: Host): Promise<boolean> => {
  const found = await serialsOf(host)
  const known = (await readSerialRecord(host.cluster)).filter(
    ({ name, isUnconfirmed }) => name === host.name && !isUnconfirmed,
  )
  return known.length > 0 && !known.some(({ serial }) => found.includes(serial))
}

/** Whether the files on a host outside the inventory show that it was this member of this cluster. */
export const isFormerMember = async (host: Host): Promise<boolean> => {
  const unit = (await host.text(unitFile)) ?? ''
  const isNamed = unit.split('\n').includes(`Description=etcd member ${host.name} of ${host.cluster.name}`)
  return isNamed && !(await ofAnotherCluster(host)) && !(await isReused(host))
}
