import { type Host, onAll } from '../../../lib/steps/host.ts'
import { listEntry } from '../../etcd/cluster/member-list.ts'
import { type ClusterState, serving } from '../../etcd/cluster/state.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'
import { revokedOnMembers } from '../../etcd/pki/revocation.ts'
import { type Recorded, readSerialRecord, serialsOf } from '../../etcd/pki/serial-record.ts'

// Machines that left the cluster or were replaced, and the certificates that they still have.

/** etcd compares serial numbers without the issuer. A shorter number could also belong to a client of another CA. */
const UNIQUE_DIGITS = 14

/** Certificates that only former machines have. A machine counts as replaced once its successor serves, or if `gone` names it. */
export const formerCertificates = async (
  state: ClusterState,
  gone: { name: string }[] = [],
): Promise<(Recorded & { isRevoked: boolean })[]> => {
  const [list] = state.lists
  if (!list) return []
  const [all, inUse, revoked] = await Promise.all([
    readSerialRecord(state),
    onAll(hostsOf(state), serialsOf),
    revokedOnMembers(state),
  ])
  const isServing = (name: string) => serving(state).some(member => member.name === name && listEntry(member))
  const mayReturn = [...list.members, ...state.members]
    .map(({ name }) => name)
    .filter(name => !isServing(name) && !gone.some(one => one.name === name))
  const kept = [
    ...inUse.flat(),
    ...all.filter(({ name }) => mayReturn.includes(name)).map(({ serial }) => serial),
  ]
  return all
    .filter(({ serial }) => !kept.includes(serial) && serial.length >= UNIQUE_DIGITS)
    .map(certificate => ({ ...certificate, isRevoked: revoked.includes(certificate.serial) }))
}

/** Members that an interrupted run removed. Revocation is the last step, so their hosts may not be retired yet. */
export const halfRetired = async (state: ClusterState): Promise<Recorded[]> => {
  const due = (await formerCertificates(state)).filter(
    ({ name, address, isRevoked }) =>
      !isRevoked && !state.members.some(host => host.name === name || host.address === address),
  )
  return [...new Map(due.map(one => [one.name, one])).values()]
}

/** The host at a former member's address has only unknown certificates: it now belongs to another cluster. */
export const isReused = async (host: Host): Promise<boolean> => {
  const found = await serialsOf(host)
  const known = (await readSerialRecord(host.cluster)).filter(({ name }) => name === host.name)
  return known.length > 0 && !known.some(({ serial }) => found.includes(serial))
}
