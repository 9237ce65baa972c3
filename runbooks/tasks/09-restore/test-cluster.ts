import { runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { fullDatabase } from '../../etcd/cluster/quota.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { isFull } from '../../etcd/cluster/writes.ts'
import { smokeTest } from '../../etcd/service/smoke-test.ts'
import { differentKeys } from './checks.ts'
import type { RestoreRun } from './options.ts'
import type { RestoreMarker } from './progress.ts'
import { QUICK } from './staging.ts'

/** Tests that the restored cluster accepts a write, and that all members have the same keys. */
export async function testNewCluster(run: RestoreRun, members: Host[], marker: RestoreMarker) {
  const { cluster, options, change, check } = run

  // A snapshot contains the old alarms. CORRUPT is no longer true, because all members start with the same data.
  // NOSPACE is still true only if clients have filled the database, or if a resumed run had a lower quota.
  const state = await inspect(cluster)
  if (!options.dryRun && fullDatabase(state) && (await isFull(state)))
    await run.report(
      warning('Clients cannot write: the NOSPACE alarm is set', { next: runbookCommand('14-maintenance') }),
    )
  else {
    await change(
      'Disarm the old alarms',
      members.slice(0, 1),
      member => member.change`etcdctl alarm disarm`,
      QUICK,
    )
    await smokeTest(run)
  }
  if (!options.dryRun) await check('Check that all members have the same keys', differentKeys(run, marker))
}
