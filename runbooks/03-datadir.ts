import { etcdUser } from './02-unit.ts'
import { dataParentDirectory, dataParents, giveDataParentsToRoot } from './etcd/cluster/directories.ts'
import { dataWithoutSettings } from './etcd/cluster/other-etcd.ts'
import { lostData } from './etcd/health/recovery.ts'
import {
  type ClusterState,
  directory,
  firstFailure,
  type Host,
  inspect,
  membersOf,
  PREPARES_RESTORE,
  paths,
  runbook,
  warning,
  zx,
} from './etcd/index.ts'

// Creates /var/lib/etcd/<member>.etcd. No runbook empties or deletes it: a directory that must go is renamed.
export default runbook(
  import.meta,
  {
    title: 'Data directory',
    summary: 'Create the data directories',
    changesOnly: 'members',
    examples: [
      'zx runbooks/03-datadir.ts --dry-run      # show what would change',
      'zx runbooks/03-datadir.ts                # create them on all members',
      'zx runbooks/03-datadir.ts --limit etcd3  # create it on one member',
    ],
    next: zx('04-cluster'),
    exceptions: [PREPARES_RESTORE],
  },
  async (run, { membersWillJoin = false }: { membersWillJoin?: boolean } = {}) => {
    const { cluster, members, check, ensure } = run

    const state = await inspect(cluster)
    await check(
      'Check for data of another cluster',
      firstFailure(membersOf(state, members).map(dataWithoutSettings)),
    )
    if (!membersWillJoin) await check('Check for members that lost their data', warnOfLostData(state))

    await giveDataParentsToRoot(run, members)
    await ensure('Create the etcd system user', members, () => [etcdUser])
    await ensure('Create the data directory', members, member => dataDirectories(member))
  },
)

/** The directories for the data and the write-ahead log. Only the etcd user can read them. */
export function dataDirectories(host: Host, bases = dataParents(host)) {
  const ownOnly = { owner: 'etcd', group: 'etcd', mode: '0700' }
  const own = [paths.dataDirectory(host.cluster, host), paths.walDirectory(host.cluster, host)]
  return [...bases.map(dataParentDirectory), ...own.flatMap(path => (path ? directory(path, ownOnly) : []))]
}

/** Only a warning, because a restore needs the data directories. The advice leaves out this runbook. */
async function warnOfLostData(state: ClusterState) {
  const loss = await lostData(state, state.members, '03-datadir')
  const next = loss?.details.next
  return loss && warning(`${loss.message}. Members without usable data will not start.`, { next })
}
