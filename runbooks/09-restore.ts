import { backupList, RESTORE } from '../lib/backup/catalog.ts'
import { emptyMembers, giveUp, previousServes } from '../lib/backup/give-up.ts'
import {
  copySnapshot,
  fetchRequested,
  fetchSurvivor,
  obstacles,
  prepareData,
  wrongVersion,
} from '../lib/backup/restore.ts'
import { exchangeData, finish, oldData, startRestored } from '../lib/backup/swap-data.ts'
import {
  checkRequest,
  doubtfulLatest,
  latestBackup,
  loss,
  nothingToDo,
  present,
  wishOf,
} from '../lib/backup/what-to-restore.ts'
import { dataDirectories, phaseFor, phaseFound, SOURCES, settingsFiles } from '../lib/etcd/member-files.ts'
import { isWholeBut } from '../lib/etcd/ownership.ts'
import { directory } from '../lib/hosts/files.ts'
import { etcdDirectory } from '../lib/inventory/paths.ts'
import { check, ensure, runbook, step, tell, verify } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'Restore',
  about: `
Puts the keys of a snapshot back, as a new cluster of the same members. What clients wrote since is gone from it, so the
cluster's name must be typed; --yes does not answer.

--snapshot list shows all backups with their time, revision and number of keys. Pass a name from the list to --snapshot.
--snapshot latest takes the backup with the highest revision of the current cluster.

First the same file is brought to every member and restored there, beside the data, while the old cluster goes on: what
is wrong with a snapshot shows before anything stops. Then all members are stopped, their data is renamed (never
deleted; the names are shown), the restored takes its place, and they start together. That is the only interruption,
some seconds long. Last, all members must have one hash of all keys.

The new cluster has a token of its own, so nothing of the old one can ever join it. Its revision is raised beyond all
that were and marked compacted, so that no client waits for one of those: watches end, and clients list anew (etcd
3.4.27, 3.5.10 and newer). Users, roles and leases are those of the snapshot.

Killed anywhere, zx runbooks/09-restore.ts goes on. Until then a mark lies beside the data, no other runbook touches the
cluster, and not even a reboot starts a member: neither half-restored, nor empty.

The snapshot must fit the etcd version that the members' units start. If etcd still refuses the restored data, --give-up
brings the previous data back. Giving up is refused once the restored cluster may have acknowledged a write.

A machine that is off is left out with --without; later 11-members lets it join again, empty, and keeps its old data
aside. When a majority is gone for good, --from-survivor takes the data of the member that has most
of what is left. docs/restore.md says which way is right when.`,
  options: {
    foreign: 'take a snapshot of another cluster, or one that no manifest says the cluster of',
    again: 'restore once more what was restored here last',
    'give-up': 'roll back an unfinished restore, and start the members with their previous data',
    'from-survivor': 'quorum is lost for good: restore from the member that has most of what is left',
    'snapshot FILE':
      'restore a file on this machine, a backup by its name, or latest; list shows all backups',
    'without NAME': 'go on although these members (NAME,…) are out of reach',
  },
  wholeCluster: true,
  takes: ['confirm-cluster'],
  needs: ({ cluster, options }) => (wishOf(options).list ? [] : present(cluster, wishOf(options))),
  examples: [
    'zx runbooks/09-restore.ts --snapshot list',
    'zx runbooks/09-restore.ts --snapshot latest --dry-run',
    'zx runbooks/09-restore.ts --snapshot backups/demo/demo-etcd1-20261121T060000Z.db',
    'zx runbooks/09-restore.ts --from-survivor --without etcd2,etcd3',
    'zx runbooks/09-restore.ts    # goes on with a restore that was interrupted',
    'zx runbooks/09-restore.ts --give-up',
  ],
  before: (cluster, options, asking) => {
    checkRequest(cluster, options)
    if (wishOf(options).list) return
    if (!options.dryRun && (options.own.has('snapshot') || options.own.has('from-survivor')))
      asking.canType('a restore takes back what clients have written since; --yes does not answer for that')
  },
  next: options =>
    wishOf(options).list ? [`${RESTORE} NAME`] : ['zx runbooks/status.ts', 'zx runbooks/08-backup.ts --now'],
  steps: ({ cluster, members, options }) => {
    if (options.own.has('give-up'))
      return [
        check('Check that no other runbook is unfinished', [cluster], isWholeBut('09-restore')),
        step('Roll back the unfinished restore, if there is one', () => giveUp(cluster), members),
        verify('Wait for the members to serve the previous data', () => previousServes(cluster), members),
        tell('List members without data', () => emptyMembers(cluster)),
      ]
    const wish = wishOf(options)
    if (wish.list)
      return [tell('List the backups', () => backupList(cluster, latestBackup(cluster)?.manifest))]
    const { called } = SOURCES[cluster.etcd.style]
    return [
      check(
        'Check that the members can be restored',
        [cluster],
        () => obstacles(cluster, wish),
        () => nothingToDo(cluster, wish),
        () => doubtfulLatest(cluster, wish),
      ),
      ...(wish.latest || wish.name
        ? [step('Fetch the backup to this machine', () => fetchRequested(cluster, wish), members)]
        : []),
      ...(wish.survivor
        ? [step('Fetch the data of the member that has most', () => fetchSurvivor(cluster, wish), members)]
        : []),
      // After the fetch, so that the advice can name a file: an upgrade takes a backup, which changes what `latest` means.
      check('Check that the installed etcd can start the snapshot', [cluster], () =>
        wrongVersion(cluster, wish),
      ),
      ensure(`Write ${called} on machines that have none`, present(cluster, wish), host =>
        phaseFound(host)
          ? []
          : [directory(etcdDirectory), ...dataDirectories(host), ...settingsFiles(host, phaseFor(host))],
      ),
      step('Copy the snapshot to every member', () => copySnapshot(cluster, wish), members),
      {
        ...step('Restore it on every member, beside the data', () => prepareData(cluster, wish), members),
        tell: () => loss(cluster, wish),
      },
      {
        ...step(
          'Stop the members, and put the restored data in the place of the old',
          () => exchangeData(cluster, wish),
          members,
        ),
        tell: () => oldData(cluster),
      },
      step('Start the restored members together', () => startRestored(cluster, wish), members),
      step(
        'Compare the keys of all members, let reboots start them again, and resume their backups',
        () => finish(cluster, wish),
        members,
      ),
    ]
  },
})
