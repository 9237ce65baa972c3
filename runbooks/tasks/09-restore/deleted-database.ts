import { stopIf } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { inspect, losesKeysAtStop } from '../../etcd/cluster/state.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { dataDirectory, UNIT } from '../../etcd/inventory/paths.ts'
import { stopMember } from '../../etcd/service/replace-data.ts'
import { cannotRestore } from './checks.ts'
import { isKept } from './kept-survivor.ts'
import type { RestoreRun } from './options.ts'

/**
 * Makes survivors of the members that run with a deleted database. `snapshot save` hangs there with etcd 3.5.16.
 * etcd stops only after a complete copy. The second copy adds the writes that the stop has flushed.
 */
export async function saveDeletedDatabases(run: RestoreRun) {
  const { cluster, options, change } = run
  const members = (await inspect(cluster)).members.filter(one => isKept(run, one) && losesKeysAtStop(one))
  if (members.length && !options.dryRun) await stopIf(cannotRestore(run))
  const onFailure = {
    ...dataTimeout(cluster),
    state: 'etcd was stopped only where its database has a copy',
    next: 'do not stop etcd. Fix the cause, such as a full disk, then run the same command again',
  }
  const save = (member: Host) => member.change(onFailure)`
    copy_open_database ${UNIT} ${dataDirectory(cluster, member)}
    ${stopMember(member)}
    write_open_database ${dataDirectory(cluster, member)}`
  await change('Write the deleted databases back, and stop etcd', members, save, dataTimeout(cluster))
}
