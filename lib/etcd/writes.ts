import type { Rule } from '../hosts/actions.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { commandLine } from '../show/commands.ts'
import { failed, refused } from '../show/problem.ts'
import { linesOf } from '../show/text.ts'
import { etcdctl, isUp, readAlarms, serving } from './member.ts'

// Whether members commit writes. Metrics do not show it: a member with a hung disk still reports a leader.

const STATUS = 'zx runbooks/status.ts'

/** The result of `probe_commit` in etcd.sh. */
const probeCommit = (host: Host) => {
  const { clientPort, metricsPort } = host.cluster.etcd
  const call = ['probe_commit', String(clientPort), String(metricsPort), ...etcdctl(host)]
  const lines = linesOf(host.output(commandLine(call)))
  return {
    stalled: lines.includes('stalled'),
    unknown: lines.includes('unknown'),
    alarms: readAlarms(lines).map(({ alarm }) => alarm),
  }
}

/** The member runs, but does not commit a raft entry in time. It does not count towards quorum. */
export const isStalled = (host: Host): boolean => probeCommit(host).stalled

/** A member compares its data with its peers when it starts. Next to a corrupt peer, a good member stays down. */
export const corruptAlarm = (cluster: LiveCluster, doing: string): ReturnType<Rule> => {
  const alarms = serving(cluster).flatMap(host => probeCommit(host).alarms)
  if (!alarms.includes('CORRUPT')) return
  return refused(`${doing}: the cluster has a CORRUPT alarm.`, {
    because: 'the members hold different data, and a member that stops may not start again',
    state: 'etcd refuses all writes',
    next: STATUS,
  })
}

/** One member that commits is enough: it proves quorum, and it knows every alarm. */
export const acceptsWrites: Rule<LiveCluster> = ({ name, members }) => {
  const witness = members.find(host => !host.lost && !isStalled(host) && !probeCommit(host).unknown)
  // A dry run for a cluster that is not started yet.
  if (!members.some(isUp)) return
  const state = 'all earlier steps are done'
  if (!witness)
    return failed(`Cannot write to cluster ${name}`, {
      because: 'no member commits a request. The cluster may have lost quorum',
      state,
      next: STATUS,
    })
  const alarms = [...new Set(probeCommit(witness).alarms)].join(' and ')
  if (!alarms) return
  return failed(`Cluster ${name} refuses writes`, {
    because: `etcd raised the alarm ${alarms}`,
    state,
    next: alarms === 'NOSPACE' ? 'zx runbooks/14-maintenance.ts' : STATUS,
  })
}
