import { NO_CHANGE, refused, zx } from '../../../lib/errors/problem.ts'
import { hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { newAddress } from '../cluster/identity.ts'
import { UPDATE_INVENTORY } from '../cluster/member-list.ts'
import { pendingPort } from '../cluster/pending-ports.ts'
import { inspect, type Member, serving } from '../cluster/state.ts'
import { bracket } from '../inventory/formats.ts'
import { binary, haproxyConfig, unitFile } from '../inventory/paths.ts'

// etcdctls, HAProxy and the backup program are written from the inventory. They must not get ahead of the members.

async function pendingAddress(members: Member[]) {
  const behind = await hostsWhere(members, async member => (await newAddress(member)) === member.address)
  if (!behind.length) return
  return refused(`The inventory has a new address for ${names(behind)}, and etcd does not serve there yet`, {
    state: NO_CHANGE,
    next: [UPDATE_INVENTORY, 'Otherwise undo the edit, or apply it:', zx('11-members')],
  })
}

const pendingEndpoint = async (members: Member[]) => pendingPort(members) ?? pendingAddress(members)

function pendingBinaries(members: Member[]) {
  const behind = members.filter(
    ({ cluster, isInstalled, settingsTexts }) =>
      !isInstalled && settingsTexts[unitFile]?.includes(binary(cluster, 'etcd')) === false,
  )
  if (!behind[0]) return
  return refused(`${binary(behind[0].cluster, 'etcd')} is not installed on ${names(behind)}`, {
    state: NO_CHANGE,
    next: [UPDATE_INVENTORY, 'Otherwise apply its etcd.version and install settings:', zx('all')],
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
