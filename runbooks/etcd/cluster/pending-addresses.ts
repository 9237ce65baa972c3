import { NO_CHANGE, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import { normalizeAddress } from '../inventory/formats.ts'
import { advertisedEndpoints } from '../pki/advertised.ts'
import { UPDATE_INVENTORY } from './member-list.ts'
import type { Member } from './state.ts'

/** One of these members does not have its `address` or `peerAddress` from the inventory yet. */
export async function pendingAddress(members: Member[], use: 'client' | 'peer' = 'client') {
  const behind = await hostsWhere(members, async member => {
    const wanted = normalizeAddress(use === 'client' ? member.address : member.peerAddress)
    const endpoints = await advertisedEndpoints(member, [use])
    return endpoints.length && endpoints.every(({ address }) => address !== wanted)
  })
  if (!behind.length) return
  return refused(`The inventory has a new address for ${names(behind)}, and etcd does not serve there yet`, {
    state: NO_CHANGE,
    next: [UPDATE_INVENTORY, 'Otherwise undo the edit, or apply it:', runbookCommand('11-members')],
  })
}
