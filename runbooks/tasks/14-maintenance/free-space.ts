import { refused, warning } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { MOVE_DATA, tooLittleSpace, WAL_FILES } from '../../etcd/cluster/disk-space.ts'
import { livenessOf } from '../../etcd/cluster/liveness.ts'
import { hasNewPeerAddress, hostOf } from '../../etcd/cluster/member-list.ts'
import { reportsNoLeader } from '../../etcd/cluster/member-status.ts'
import { canBeReplaced, readQuorum } from '../../etcd/cluster/quorum.ts'
import { fullDatabase } from '../../etcd/cluster/quota.ts'
import { type ClusterState, inspectMember, type Member } from '../../etcd/cluster/state.ts'
import { isFull, isStalled } from '../../etcd/cluster/writes.ts'

/** etcd has no status, but applies the compaction later. A member that keeps crashing does not count. */
const resumesLater = (member: Member) => (member.isActive || member.isFrozen) && !hasNewPeerAddress(member)

/**
 * Every running member applies a compaction, which copies each page that it changes. So the file can first grow by the part in use.
 * With values of 100 kB it grew by 74 %. The log of a full cluster also grows, because it records the refused writes.
 */
export async function noSpaceToRecover(member: Member, compacts: boolean) {
  if (member.status ? await isStalled(member) : !(compacts && resumesLater(member))) return
  const used = member.status?.used ?? Math.max(...member.cluster.members.map(one => one.status?.used ?? 0))
  const [size, work] = compacts ? [used, 'a compaction'] : [0, 'its log']
  return tooLittleSpace(member, size, work, WAL_FILES / 2)
}

/** A member outside the inventory, or without ssh, also applies the compaction. `unknown` passes: it may have just lost power. */
export function unreadDisks(state: ClusterState) {
  const unread = (state.lists[0]?.members ?? []).filter(
    ({ id }) => !state.members.some(one => one.status?.id === id),
  )
  return unread.map(async entry => {
    if ((await livenessOf(state, entry)) !== 'alive') return
    const { name } = entry
    const member = hostOf(state, entry)
    if (member?.hasProcess && (await reportsNoLeader(member)))
      return refused(`${name} runs, but is cut off from the leader`, {
        because: 'it applies a compaction when it reconnects, and that can fill its disk',
        next: `check the network and firewalls for port ${state.etcd.peerPort} between ${name} and the leader. Then run the same command again`,
      })
    if (member && resumesLater(member)) return
    const isSpare = canBeReplaced([entry], await readQuorum(state))
    return refused(`${name} runs, but this run cannot read its free space`, {
      because: 'a compaction can fill its disk',
      next: `list ${name} in the inventory at its current address, and repair ssh. ${isSpare ? 'Or switch it off' : 'Keep it running, because the quorum may need it'}. Then run the same command again`,
    })
  })
}

/** etcd writes the new database next to the old database. A full cluster needs only the next log file. */
export async function noSpaceForCopy(member: Member) {
  const log = (await isFull(member.cluster)) ? WAL_FILES / 2 : WAL_FILES
  return tooLittleSpace(member, member.status?.used ?? 0, 'a defragmentation', log)
}

/** After the quota was raised, the alarm can end without a defragmentation that has no room. Returns a warning then. */
export async function fitsWithoutCopy(host: Host) {
  const member = await inspectMember(host)
  const problem = !fullDatabase({ members: [member] }) && (await noSpaceForCopy(member))
  return (
    problem &&
    warning(`Not defragmenting: ${problem.message}`, { next: ['free space there soon.', MOVE_DATA] })
  )
}
