import type { Run } from '../../../lib/steps/run.ts'
import { hasNewPeerAddress, peerEndpoint } from '../cluster/member-list.ts'
import { inspectMember, inspectMembers, type Member } from '../cluster/state.ts'
import { updatePeerUrl } from './restart.ts'

/** No restart is due that would correct the member list. A member is still unmanaged only in the dry run of 17-adopt. */
export const listensAtPeerAddress = (member: Member) =>
  member.isBootstrapping ||
  member.unmanaged ||
  (!member.hasUnverifiedChange &&
    member.settings?.['initial-advertise-peer-urls']?.endsWith(`//${peerEndpoint(member)}`))

/**
 * Gives the member list the addresses at which the members serve. DNS discovery leaves names there, and an adopted member
 * can have etcd's default, localhost. etcd accepts one membership change at a time.
 */
export async function updatePeerUrls({ members, change }: Run) {
  const outdated = (await inspectMembers(members)).filter(
    member => member.status && hasNewPeerAddress(member),
  )
  for (const host of outdated.filter(listensAtPeerAddress)) {
    const update = updatePeerUrl(await inspectMember(host))
    await change(`Set the peer address of ${host.name}`, [host], () => host.change`${update}`)
  }
}
