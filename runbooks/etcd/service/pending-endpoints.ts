import { NO_CHANGE, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { UPDATE_INVENTORY } from '../cluster/member-list.ts'
import { pendingAddress } from '../cluster/pending-addresses.ts'
import { pendingPort } from '../cluster/pending-ports.ts'
import { inspect, type Member, serving } from '../cluster/state.ts'
import { bracket } from '../inventory/formats.ts'
import { binary, haproxyConfig, unitFile } from '../inventory/paths.ts'

// etcdctls, HAProxy and the backup program are written from the inventory. They must not get ahead of the members.

const pendingEndpoint = async (members: Member[]) => pendingPort(members) ?? pendingAddress(members)

function pendingBinaries(members: Member[]) {
  const behind = members.filter(
    ({ cluster, isInstalled, settingsTexts }) =>
      !isInstalled && settingsTexts[unitFile]?.includes(binary(cluster, 'etcd')) === false,
  )
  if (!behind[0]) return
  return refused(`${binary(behind[0].cluster, 'etcd')} is not installed on ${names(behind)}`, {
    state: NO_CHANGE,
    next: [UPDATE_INVENTORY, 'Otherwise apply its etcd.version and install settings:', runbookCommand('all')],
  })
}

/** etcdctls or the backup program would get a port, an address or a binary that a serving member does not have yet. */
export async function wouldBreakPrograms({ cluster }: Run) {
  const members = serving(await inspect(cluster))
  return (await pendingEndpoint(members)) ?? pendingBinaries(members)
}

/** HAProxy would lose a serving member. That is allowed if it gains a member, as in the middle of a change of addresses. */
export async function wouldBreakHaproxy({ cluster, loadBalancers }: Run) {
  const members = serving(await inspect(cluster))
  const refusal = loadBalancers.length > 0 && (await pendingEndpoint(members))
  if (!refusal) return
  const ready = await hostsWhere(members, async member => !(await pendingEndpoint([member])))
  const gaining = await hostsWhere(reachable(loadBalancers), async host => {
    const config = await host.text(haproxyConfig)
    return ready.some(({ address }) => !config?.includes(` ${bracket(address)}:${cluster.etcd.clientPort}`))
  })
  return !gaining.length && refusal
}

/** An upgrade would move a member, before its certificates and the firewall allow that. */
export async function wouldMoveMembers({ cluster }: Run) {
  const members = serving(await inspect(cluster))
  const pending = (await pendingAddress(members)) ?? (await pendingAddress(members, 'peer'))
  if (!pending) return
  // 11-members refuses to run until the upgrade is finished.
  return refused(pending.message, {
    state: NO_CHANGE,
    next: [
      UPDATE_INVENTORY,
      'Otherwise undo that edit, and run the same command again. Afterwards, repeat the edit and run:',
      runbookCommand('11-members'),
    ],
  })
}
