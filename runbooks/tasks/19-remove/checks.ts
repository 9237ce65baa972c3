import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { CORRECT_ADDRESS } from '../../etcd/cluster/identity.ts'
import { livenessOf } from '../../etcd/cluster/liveness.ts'
import { listEntry } from '../../etcd/cluster/member-list.ts'
import { undoInInventory } from '../../etcd/cluster/moved-directory.ts'
import type { ClusterState, Member } from '../../etcd/cluster/state.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'
import * as paths from '../../etcd/inventory/paths.ts'

/** The etcd on this host is unmanaged, or its data is not where the inventory expects it. */
export const notThisMember = (member: Member): Problem | undefined => {
  const { name, cluster, settings, hasManagedUnit, hasProcess, hasData } = member
  if (!hasManagedUnit && (hasProcess || hasData))
    return refused(`${name} has an etcd that these runbooks do not manage`, { next: CORRECT_ADDRESS })
  const expected = {
    'data-dir': paths.dataDirectory(cluster, member),
    'wal-dir': paths.walFilesDirectory(cluster, member),
  }
  for (const key of ['data-dir', 'wal-dir'] as const)
    if (settings?.[key] && settings[key] !== expected[key])
      return refused(`${name} has its data in ${settings[key]}, not in ${expected[key]}`, {
        next:
          settings['name'] === name
            ? undoInInventory(member, key) || [
                'undo the edit on the host first. To see how:',
                runbookCommand('status'),
              ]
            : "correct the member's name in the inventory",
      })
}

/** A name in --without is not a host that is gone. `unknown` is refused too. */
export const notGone = async (state: ClusterState, name: string): Promise<Problem | undefined> => {
  if (!hostsOf<Host>(state).some(host => host.name === name && host.unreachable))
    return refused(`${name} is not an unreachable host of ${state.name}`, {
      next: `remove ${name} from --without`,
    })
  const member = state.members.find(member => member.name === name)
  const entry = member && listEntry(member)
  const liveness = entry ? await livenessOf(state, entry) : 'dead'
  if (liveness === 'dead') return
  return refused(`etcd ${liveness === 'alive' ? 'still runs' : 'may still run'} on ${name}`, {
    because: 'the cluster could accept writes after the last backup',
    next: [
      `repair ssh on ${name}. Or switch it off, if the other members keep quorum for the last backup. If this refusal stays, remove ${name} from the inventory, and run:`,
      runbookCommand('11-members'),
    ],
  })
}
