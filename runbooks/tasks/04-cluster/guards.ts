import { NO_CHANGE, refused, zx } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspect, isStopped } from '../../etcd/cluster/state.ts'
import { lostData } from '../../etcd/health/recovery.ts'
import { type Exception, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'
import type { Guarded } from '../../etcd/launcher/guards.ts'
import { wouldChangeSettings } from '../../etcd/service/pending-settings.ts'
import { needsBootstrap } from './bootstrap.ts'

/** The guards that 04-cluster leaves out. */
export const GUARD_EXCEPTIONS: Exception<'new-cluster'>[] = [
  {
    guards: ['old-pki', 'unmounted-disk', 'unsafe-directory', 'refused-etcdctl'],
    when: {
      text: 'while a member with data is stopped',
      holds: ({ members }) => members.some(one => one.hasData && isStopped(one)),
    },
    reason: 'Starting a stopped member is always allowed.',
  },
  repairsEtcdctl('the settings', 'settings'),
  {
    guards: ['removed-cluster'],
    options: ['new-cluster'],
    reason: 'It starts again without the old keys.',
  },
]

/** What 04-cluster must not do as a part of `parent`, a runbook with another purpose. */
export const unrelatedChanges = async (run: Run, parent: Guarded) => [
  wouldBootstrap(run),
  wouldChangeSettings(run, await parent.changesSettings?.(run)),
]

/** Only 04-cluster and all.ts start a new cluster. The refusal for lost data comes first, because it names the restore. */
async function wouldBootstrap({ name, cluster }: Run) {
  if (!(await needsBootstrap(cluster)) || cluster.members.some(member => member.unreachable)) return
  return (
    (await lostData(await inspect(cluster))) ??
    refused(`No member of ${cluster.name} has run yet, and ${name} does not start a new cluster`, {
      state: NO_CHANGE,
      next: [
        'to take over the keys of another etcd, see docs/coming-from.md. To start an empty cluster:',
        zx('all'),
      ],
    })
  )
}
