import { runbookCommand } from '../../../lib/errors/problem.ts'
import { clearFailedStart } from '../../../lib/resources/systemd.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { bootstrapToken, tokenOn } from '../../etcd/cluster/bootstrap-token.ts'
import type { Quorum } from '../../etcd/cluster/quorum.ts'
import {
  inspect,
  inspectMember,
  inspectMembers,
  isStopped,
  type Member,
  serving,
} from '../../etcd/cluster/state.ts'
import { lastResort } from '../../etcd/health/last-resort.ts'
import { bootstrapMarker, startupFiles } from '../../etcd/inventory/paths.ts'
import { hasExitedSinceStart, needsBootstrap } from './bootstrap.ts'

// Which members start, and what they need first.

export const ifStartFails = (member: Member, quorum?: Quorum) => ({
  state: 'started members keep running, and systemd retries the other members',
  next: [
    'if etcd refuses a value, correct it in the inventory and run the same command again. Otherwise:',
    runbookCommand('status'),
    quorum && lastResort(member, quorum),
  ],
})

export const isRunning = async (host: Host) => !isStopped(await inspectMember(host))

/** No member serves clients. */
export const isOutage = async (cluster: Cluster) => !serving(await inspect(cluster)).length

/** An empty member starts only in a bootstrap. 11-members adds it to an existing cluster. */
export async function membersToStart({ cluster, members }: Run) {
  const stopped = (await inspectMembers(members)).filter(isStopped)
  return (await needsBootstrap(cluster))
    ? stopped
    : stopped.filter(member => member.hasData || member.isBootstrapping)
}

/** The commands before `systemctl start`. They end the retries of a member that has failed. */
export function beforeStart(member: Member) {
  const isClean = member.service.ActiveState === 'inactive' && !hasExitedSinceStart(member)
  return sh`
    ${recordBootstrapToken(member)}
    ${isClean ? [] : clearFailedStart('etcd.service', startupFiles)}`
}

/** Each member gets a copy of the token, so the bootstrap can resume without the first member. */
function recordBootstrapToken(member: Member) {
  const token = member.isBootstrapping && !member.hasWal && bootstrapToken(member.cluster)
  return token && token !== tokenOn(member)
    ? sh`mark_bootstrap ${bootstrapMarker(member.cluster, member)} ${token}`
    : []
}
