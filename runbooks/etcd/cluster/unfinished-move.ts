import { type Advice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { moveMarker, operationMarker } from '../inventory/paths.ts'
import type { Traits } from '../inventory/traits.ts'
import type { ListedMember } from './etcdctl-json.ts'
import { listEntry, unlistedMembers } from './member-list.ts'
import { type ClusterState, type Member, membersOf } from './state.ts'
import { resumeCommand, unfinishedRunbook } from './unfinished-operation.ts'

// From 16-move until 11-members, the cluster also has old members, which another tool runs.

/** The reachable members with a record of the old members. It stays until 11-members or --back removes it. */
export const hostsInMove = ({ members }: ClusterState): Promise<Host[]> =>
  hostsWhere(reachable(members), host => host.text(moveMarker))

/** The members whose IDs 16-move has recorded, and that have not left yet. Empty without quorum. */
export const oldMembers = async (state: ClusterState): Promise<ListedMember[]> => {
  const unlisted = unlistedMembers(state)
  if (!unlisted.length) return []
  const ids = (await onAll(reachable(state.members), host => host.text(moveMarker).then(linesOf))).flat()
  return unlisted.filter(({ id }) => ids.includes(id))
}

/** What keeps 11-members from finishing the move. */
const beforeRemoval = ({ members, firewall }: ClusterState): Advice => {
  const join = resumeCommand({ again: '16-move.ts' })
  const stopped = members.find(member => member.hasWal && !member.hasProcess && listEntry(member))
  if (stopped)
    return [
      `start ${stopped.name}:`,
      onHost(stopped, 'systemctl start etcd.service'),
      'If its data is damaged, stop etcd there and rename its data directory. Then replace it:',
      join,
    ]
  const missing = members.filter(member => listEntry(member)?.isLearner !== false)
  if (missing.length) return [`add ${names(missing)}. URL is the client URL of an old member:`, join]
  return (
    firewall.tool !== 'off' && [
      'set tool: off under firewall, until the old members have left. Then:',
      runbookCommand('11-members'),
    ]
  )
}

const markerFiles = (member: Member): string[] =>
  unfinishedRunbook(member)?.runbook === '16-move'
    ? [moveMarker, operationMarker(member.cluster, member)]
    : [moveMarker]

/** The old members may still serve. A bootstrap or a restore would start a second cluster, and new settings could reject them. */
const withoutQuorum = async (state: ClusterState) => {
  const hosts = await hostsInMove(state)
  if (!hosts.length) return
  const start = (host: Member) => (host.hasWal ? onHost(host, 'systemctl start etcd.service --no-block') : [])
  const starts = state.members.flatMap(start)
  return refused('The move is not finished, and no new member serves', {
    next: [
      starts.length
        ? ['start etcd on the old and the new machines:', starts]
        : ['resume it. URL is the client URL of an old member:', resumeCommand({ again: '16-move.ts' })],
      'To undo the move, or to finish --back:',
      resumeCommand({ again: '16-move.ts --back' }),
      'If the old members are lost, keep them off. This ends the move, so that you can restore a backup:',
      membersOf(state, hosts).map(member => onHost(member, `rm ${markerFiles(member).join(' ')}`)),
    ],
  })
}

/** Refuses during a move, with its next step. A run that changes members passes, if it is that step. */
export const unfinishedMove = async (
  state: ClusterState,
  { changesMembers }: Traits = {},
): Promise<Problem | undefined> => {
  if (!state.lists.length) return withoutQuorum(state)
  const old = await oldMembers(state)
  const first = beforeRemoval(state)
  if (!old.length || (changesMembers && !first)) return
  return refused(`The move is not finished: the cluster still depends on the old ${names(old)}`, {
    because: 'the old members count towards quorum, but the runbooks cannot change them',
    next: first || [
      `point every client to ${names(state.members)}, as “Finish the move” in docs/coming-from.md shows. Then remove the old members:`,
      runbookCommand('11-members'),
    ],
  })
}
