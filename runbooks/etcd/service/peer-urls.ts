import type { Run } from '../../../lib/steps/run.ts'
import { hasNewPeerAddress, hasOtherScheme, peerEndpoint } from '../cluster/member-list.ts'
import { inspectMember, inspectMembers, type Member } from '../cluster/state.ts'
import { updatePeerUrl } from './restart.ts'

/** No restart is due that would correct the member list. A member is still unmanaged only in the dry run of 17-adopt. */
export const listensAtPeerAddress = (member: Member) =>
  member.isBootstrapping ||
  member.unmanaged ||
  (!member.hasUnverifiedChange &&
    member.settings?.['initial-advertise-peer-urls']?.endsWith(`//${peerEndpoint(member)}`))

/** The member serves at another URL than the member list has. */
export const hasOutdatedPeerUrl = (member: Member): boolean =>
  Boolean(
    member.status && (hasNewPeerAddress(member) || hasOtherScheme(member)) && listensAtPeerAddress(member),
  )

/**
 * Gives the member list the URLs at which the members serve. DNS discovery leaves names there, an adopted member can have
 * etcd's default, localhost, and `member update` accepts any URL. etcd accepts one membership change at a time.
 */
export async function updatePeerUrls({ members, change }: Pick<Run, 'members' | 'change'>) {
  for (const host of (await inspectMembers(members)).filter(hasOutdatedPeerUrl)) {
    const update = updatePeerUrl(await inspectMember(host))
    await change(`Set the peer address of ${host.name}`, [host], () => host.change`${update}`)
  }
}
