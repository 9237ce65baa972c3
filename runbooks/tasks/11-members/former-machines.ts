import { except, type Host } from '../../../lib/steps/host.ts'
import { ofAnotherCluster } from '../../etcd/cluster/identity.ts'
import { listEntry } from '../../etcd/cluster/member-list.ts'
import { type ClusterState, serving } from '../../etcd/cluster/state.ts'
import { unitFile } from '../../etcd/inventory/paths.ts'
import type { Recorded } from '../../etcd/pki/local-record.ts'
import { revokedOnMembers } from '../../etcd/pki/revocation.ts'
import { readSerialRecord, serialsOf, unusedCertificates } from '../../etcd/pki/serial-record.ts'

// Machines that left the cluster or were replaced, and the certificates that they still have.

/** Certificates that only former machines have. A machine counts as replaced once its successor serves, or if `gone` names it. */
export const formerCertificates = async (
  state: ClusterState,
  gone: { name: string }[] = [],
): Promise<(Recorded & { isRevoked: boolean })[]> => {
  const [list] = state.lists
  if (!list) return []
  const settled = [...serving(state).filter(member => listEntry(member)), ...gone]
  const mayReturn = except([...list.members, ...state.members], settled).map(({ name }) => name)
  const [unused, revoked] = await Promise.all([
    unusedCertificates(state, 'member', mayReturn),
    revokedOnMembers(state),
  ])
  return unused.map(certificate => ({ ...certificate, isRevoked: revoked.includes(certificate.serial) }))
}

/** Members that an interrupted run removed. Revocation is the last step, so their hosts may not be retired yet. */
export const halfRetired = async (state: ClusterState): Promise<Recorded[]> => {
  const due = (await formerCertificates(state)).filter(
    ({ name, address, isRevoked, isUnconfirmed }) =>
      !isRevoked &&
      !isUnconfirmed &&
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
