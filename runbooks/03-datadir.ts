import { warning } from '../lib/errors/problem.ts'
import { unmanagedData } from './etcd/cluster/other-etcd.ts'
import { type ClusterState, inspect, membersOf } from './etcd/cluster/state.ts'
import { lostData } from './etcd/health/recovery.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { dataDirectories, etcdUser } from './etcd/service/settings.ts'

export default runbook(
  import.meta,
  {
    title: 'Data directory',
    summary: 'Create the data directories',
    about: `
Creates one data directory for each member, <dataBase>/<name>.etcd. Only the etcd user can read it.

No runbook empties or deletes a data directory. A directory that must go is renamed, and the new name is printed. The run
stops if a host has the data of an unmanaged etcd.`,
    examples: [
      'zx runbooks/03-datadir.ts --dry-run      # show what would change',
      'zx runbooks/03-datadir.ts                # create them on all members',
      'zx runbooks/03-datadir.ts --limit etcd3  # create it on one member',
    ],
    next: ['zx runbooks/04-cluster.ts'],
  },
  async (run, { membersWillJoin = false }: { membersWillJoin?: boolean } = {}) => {
    const { cluster, members, check, ensure } = run

    const state = await inspect(cluster)
    await check('Check for data of another cluster', unmanagedData(membersOf(state, members)))
    if (!membersWillJoin) await check('Check for members that lost their data', warnOfLostData(state))

    await ensure('Create the etcd system user', members, member => [etcdUser(member)])
    await ensure('Create the data directory', members, dataDirectories)
  },
)

/** Only a warning, because a restore needs the data directories. The advice leaves out this runbook. */
async function warnOfLostData(state: ClusterState) {
  const loss = await lostData(state)
  const next = loss?.details.next?.replace(/^.*03-datadir.*\n/m, '')
  return loss && warning(`${loss.message}. Members without usable data will not start.\n${next}`)
}
