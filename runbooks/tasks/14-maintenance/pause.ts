import { firstFailure } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import type { Member } from '../../etcd/cluster/state.ts'
import { isFull } from '../../etcd/cluster/writes.ts'
import { lastBackend } from '../../etcd/network/drain.ts'
import { quorumWouldBeLost } from '../../etcd/service/restart-checks.ts'

/** Why a member must not pause. A full cluster already refuses writes, so HAProxy must not delay its recovery. */
export async function neededByClients(
  { options }: Run,
  member: Member,
  doing = `Not defragmenting ${member.name}`,
) {
  const needsBackend = !options.allowDowntime && !(await isFull(member.cluster))
  return firstFailure(
    quorumWouldBeLost(member, options.allowDowntime, doing),
    needsBackend && lastBackend(member, doing),
  )
}
