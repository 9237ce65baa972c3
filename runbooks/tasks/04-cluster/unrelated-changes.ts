import { NO_CHANGE, refused, zx } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { lostData } from '../../etcd/health/recovery.ts'
import { needsBootstrap } from './bootstrap.ts'

// What 04-cluster must not do as a part of a runbook with another purpose.

/** Only 04-cluster and all.ts start a new cluster. The refusal for lost data comes first, because it names the restore. */
export async function wouldBootstrap({ name, cluster }: Run) {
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
