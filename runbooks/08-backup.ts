import { relative } from 'node:path'
import { backupNow, hasEtcd, recentBackup } from '../lib/backup/save.ts'
import { backupProgram, backupUnits, understandsSchedule } from '../lib/backup/schedule.ts'
import { isWhole } from '../lib/etcd/ownership.ts'
import { directory } from '../lib/hosts/files.ts'
import { running } from '../lib/hosts/system.ts'
import { backupDirectory, backupTimer } from '../lib/inventory/paths.ts'
import { providedOf } from '../lib/pki/provided.ts'
import { check, ensure, runbook, step } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'Backup',
  about: `
A timer on every member saves a snapshot of what that member has: no host needs another's key, and losing one host
loses one of several copies. They lie in <backup.directory>/<cluster>, which only root may enter, since a snapshot holds
every key of the cluster.

A snapshot counts only once it was proven: its SHA-256 trailer is right, and it was restored on trial into a scratch
directory. Then it gets its name and a manifest beside it: cluster, revision, hash, size, SHA-256. Only after that old
ones go: the newest of each of the last 24 hours stay, and one for each of 7 days beyond (backup.keepHourly,
backup.keepDaily). When there is too little room, nothing is saved and nothing removed. backup.copy is a command of
yours that takes each good snapshot elsewhere; do set it.

The first backup is taken right away, on a follower. --now takes one at any time and fetches it to this machine.

A backup taken after an accident does not replace the good one. Each member keeps its last 10 backups from --now and
10-upgrade separately. The newest 24 other backups (backup.keepHourly) also stay, even if they are from the same hour.`,
  options: { now: 'take a backup now, prove it, and fetch it to this machine (backup.fetchTo)' },
  examples: [
    'zx runbooks/08-backup.ts',
    'zx runbooks/08-backup.ts --now',
    'systemctl list-timers etcd-backup.timer    # on a member',
    'journalctl -u etcd-backup                  # what the last ones said',
  ],
  next: ['zx runbooks/status.ts', 'zx runbooks/08-backup.ts --now'],
  // Where certificates are made elsewhere, they say at which names members can be reached.
  before: cluster => void providedOf(cluster),
  steps: ({ cluster, members, options }) => {
    const fetchTo = relative(cluster.inventory.directory, cluster.backup.fetchTo)
    return [
      check('Check that no restore is under way', [cluster], isWhole),
      check(
        'Check that etcd is there, and that systemd understands the schedule',
        members,
        hasEtcd,
        understandsSchedule,
      ),
      ensure('Create the directory for snapshots, for root alone', members, () => [
        directory(backupDirectory(cluster), { mode: '0700' }),
      ]),
      ensure('Install the backup program', members, backupProgram),
      ensure('Write the service and its timer', members, backupUnits),
      ensure(`Start the timer: ${cluster.backup.schedule}`, members, () => [running(backupTimer)]),
      options.own.has('now')
        ? {
            title: `Take a backup now, and fetch it to ${fetchTo} on this machine`,
            on: members,
            ...backupNow(members),
          }
        : step('Take a first backup, if there is none yet', () => recentBackup(members), members),
    ]
  },
})
