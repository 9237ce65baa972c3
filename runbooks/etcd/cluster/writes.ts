import {
  type Advice,
  failed,
  listOption,
  type Problem,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { readAlarms } from './etcdctl-json.ts'
import { type ClusterState, type Member, serving } from './state.ts'

// Whether members commit writes. Metrics do not show it: a member with a hung disk still reports a leader.

const STATUS = runbookCommand('status')
/** Raft entries. etcd refuses requests at the same gap (`maxGapBetweenApplyAndCommitIndex`). */
const MAX_LAG = 5000

const probeCommit = async ({ cluster: { etcd }, etcdctl, tryOutput }: Member) => {
  const { text = 'unknown' } = await tryOutput(
    sh`probe_commit ${etcd.clientPort} ${etcd.metricsPort} ${etcdctl}`,
  )
  const lines = linesOf(text)
  return {
    stalled: lines.includes('stalled'),
    unknown: lines.includes('unknown'),
    alarms: [...new Set(readAlarms(lines).map(({ alarm }) => alarm))],
  }
}

/** The member runs, but does not commit a raft entry in time. It does not count towards quorum. */
export const isStalled = async (member: Member): Promise<boolean> => {
  if (member.unreachable) return false
  // etcd answers clients only after its first commit. Its health page can pass before that.
  const awaitsFirstCommit = member.status !== undefined && member.service.ActiveState === 'activating'
  const { stalled, unknown } = await probeCommit(member)
  return stalled || (unknown && awaitsFirstCommit)
}

/** The member has just committed a raft entry. If it is not stalled either, etcdctl could not ask it. */
export const commits = async (member: Member): Promise<boolean> => {
  const { stalled, unknown } = await probeCommit(member)
  return !stalled && !unknown
}

/** False if the member is stalled, or reports an alarm. */
export const mayAcceptWrites = async (member: Member): Promise<boolean> =>
  !(await isStalled(member)) && !(await probeCommit(member)).alarms.length

/** The member is down, a learner, stalled, unreadable or far behind. Check all members before work that pauses one member. */
export const notServing = async (member: Member): Promise<Problem | undefined> => {
  const { name, status, cluster } = member
  const refuse = (what: string, next: Advice) => refused(`${name} ${what}; this needs every member`, { next })
  if (!status) return refuse(member.wrongAnswer ? 'reports an invalid status' : 'does not serve', STATUS)
  if (status.isLearner) return refuse('is a learner', ['promote it:', runbookCommand('11-members')])
  if (await isStalled(member)) return refuse('cannot commit writes', STATUS)
  if (!(await commits(member))) return refuse('does not answer etcdctl', STATUS)
  const lag = Math.max(...cluster.members.map(other => other.status?.applied ?? 0)) - status.applied
  if (lag > MAX_LAG)
    return refuse(`is ${lag} entries behind`, 'wait until it has caught up, then run this again')
}

/** Lines such as `memberID:1 alarm:NOSPACE`. Empty if no member serves. */
export const raisedAlarms = async (state: ClusterState): Promise<string[]> => {
  const [member] = serving(state)
  return linesOf(await member?.output(sh`${member.etcdctl} alarm list`)).filter(line =>
    line.includes('alarm:'),
  )
}

/** The cluster is over its space quota, and refuses writes. */
export const isFull = async (state: ClusterState): Promise<boolean> =>
  (await raisedAlarms(state)).some(alarm => alarm.includes('NOSPACE'))

/** The command that ends a NOSPACE alarm, also while hosts are off. */
export const freeSpace = (state: ClusterState): Advice => {
  const off = hostsOf(state).filter(host => host.unreachable)
  return runbookCommand('14-maintenance', listOption('--without', off))
}

/** Only a member that commits reports alarms, so also check that with `commits` or `notServing`. */
export const hasCorruptAlarm = async (state: ClusterState): Promise<boolean> =>
  (await onAll(serving(state), probeCommit)).some(({ alarms }) => alarms.includes('CORRUPT'))

/** A member compares its data with its peers when it starts. Next to a corrupt peer, a good member stays down. */
export const corruptAlarm = async (state: ClusterState, doing: string): Promise<Problem | undefined> => {
  if (!(await hasCorruptAlarm(state))) return
  return refused(`${doing}: the cluster has a CORRUPT alarm.`, {
    because: 'the members hold different data, and a member that stops could receive corrupt data',
    state: 'etcd refuses all writes',
    next: STATUS,
  })
}

/** No member commits, or an alarm is raised. One member that commits proves quorum, and knows every alarm. */
export const refusesWrites = async (cluster: ClusterState): Promise<Problem | undefined> => {
  const { name, members } = cluster
  // A dry run for a cluster that is not started yet.
  if (!members.some(member => member.isActive)) return
  const state = 'all earlier steps are done'
  for (const member of reachable(members)) {
    const { stalled, unknown, alarms } = await probeCommit(member)
    if (stalled || unknown) continue
    if (!alarms.length) return
    return failed(`Cluster ${name} refuses writes`, {
      because: `etcd raised the alarm ${alarms.join(' and ')}`,
      state,
      next: alarms.join() === 'NOSPACE' ? freeSpace(cluster) : STATUS,
    })
  }
  return failed(`Cannot write to cluster ${name}`, {
    because: 'no member commits a request. The cluster may have lost quorum',
    state,
    next: STATUS,
  })
}
