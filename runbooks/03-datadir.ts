import { warnOfLostData, wouldStartEmpty } from '../lib/etcd/lost-data.ts'
import { dataDirectories, etcdUser } from '../lib/etcd/member-files.ts'
import { isWhole, ownData } from '../lib/etcd/ownership.ts'
import { check, ensure, runbook } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'Data directory',
  about: `
etcd keeps its log and its snapshots in one directory per member, <dataBase>/<name>.etcd, readable by etcd alone.
Losing it means losing the member, so nothing in these runbooks ever empties or deletes one; where one must give way
it is renamed and the new name is printed. Data of an etcd that these runbooks did not set up stops the run.`,
  examples: ['zx runbooks/03-datadir.ts', 'zx runbooks/03-datadir.ts --limit etcd3 --dry-run'],
  steps: ({ cluster, members }) => [
    check('Check that no restore is under way', [cluster], isWhole),
    check('Check that no other cluster lives there', [members], ownData),
    check('Check for members that lost their data', [cluster], warnOfLostData),
    check('Check that systemd will not start an empty member', members, wouldStartEmpty),
    ensure('Create the etcd system user', members, host => [etcdUser(host)]),
    ensure('Create the data directory', members, dataDirectories),
  ],
})
