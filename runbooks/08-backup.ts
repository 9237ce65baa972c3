// Takes a backup on each member every hour. A snapshot of any one member has all keys of the cluster.
//
// By hand, one backup is:
//   etcdctl --endpoints=https://127.0.0.1:2379 --cacert=… --cert=… --key=… snapshot save FILE
//   etcdutl snapshot restore FILE --data-dir=SCRATCH    # a test: the snapshot must be usable
// The backup program does both with the admin certificate, and then removes old snapshots.
//
// To schedule it, on each member:
//   1. Create the backup directory, and install the program.
//   2. Write the service and the timer. Run `systemctl daemon-reload` and `systemctl enable --now etcd-backup.timer`.
//   3. Take the first backup: `systemctl start etcd-backup`.
//
// The result, all owned by root, for the cluster demo:
//   /var/backups/etcd/demo/                    0700: the snapshots, each with a manifest in JSON
//   /opt/etcd/libexec/etcd-backup              0700: from templates/etcd-backup.sh
//   /etc/systemd/system/etcd-backup.service    from templates/etcd-backup.service
//   /etc/systemd/system/etcd-backup.timer      from templates/etcd-backup.timer

import { dirname } from 'node:path'
import { runbookCommand } from '../lib/errors/problem.ts'
import { directory } from '../lib/resources/directories.ts'
import { file } from '../lib/resources/files.ts'
import { serviceFile } from '../lib/resources/namespaces.ts'
import { running } from '../lib/resources/systemd.ts'
import { hostsWhere } from '../lib/steps/host.ts'
import { sh } from '../lib/steps/script.ts'
import { Secret } from '../lib/util/secret.ts'
import { hasBackup } from './etcd/backup/manifest.ts'
import { backUpPki } from './etcd/backup/restic/pki.ts'
import { credentialFiles } from './etcd/backup/restic/service.ts'
import { backUpAndFetch, takeBackup } from './etcd/backup/save.ts'
import {
  backupProgramValues,
  backupServiceValues,
  backupTimerValues,
  noOldMetrics,
} from './etcd/backup/service.ts'
import { requiredFreeSpace } from './etcd/backup/space.ts'
import { template } from './etcd/config/template.ts'
import { reportDiagnosis } from './etcd/health/members.ts'
import { managedDirectory } from './etcd/inventory/managed-directory.ts'
import * as paths from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { readProvidedCertificates } from './etcd/pki/provided.ts'
import { wouldBreakPrograms } from './etcd/service/pending-endpoints.ts'
import { checkBackups, formerDirectory } from './tasks/08-backup/checks.ts'
import { backUpDespiteGuards } from './tasks/08-backup/emergency.ts'
import { SKIPPED_GUARDS } from './tasks/08-backup/guards.ts'
import { copyElsewhere, removeCopyService } from './tasks/08-backup/restic.ts'

export default runbook(
  import.meta,
  {
    title: 'Backup',
    summary: 'Schedule backups, or take a backup now',
    options: { now: 'take a backup now, and fetch it to backup.fetchTo' },
    targetHosts: 'members',
    examples: [
      'zx runbooks/08-backup.ts        # install the backup timer',
      'zx runbooks/08-backup.ts --now  # take a backup and fetch it',
      'journalctl -u etcd-backup       # on a member: the log of recent backups',
      'systemctl list-timers etcd-backup.timer',
    ],
    next: ({ own }) => [runbookCommand('status'), !own.has('now') && runbookCommand('08-backup', '--now')],
    exceptions: SKIPPED_GUARDS,
    guardWhenIncluded: formerDirectory,
    guardWhenRunDirectly: wouldBreakPrograms,
    prepare: cluster => {
      // Provided certificates decide which address the backup program connects to.
      readProvidedCertificates(cluster)
      if (cluster.backup.elsewhere) credentialFiles(cluster.backup.elsewhere)
    },
  },
  async (run, { newerThanFile }: { newerThanFile?: string } = {}) => {
    const { cluster, options, ensure } = run

    // A backup must also work in an emergency, when the rest of this runbook would be refused.
    if (options.own.has('now') && (await backUpDespiteGuards(run))) return
    const members = await checkBackups(run)

    // 1. Install the program.
    await ensure('Install the backup program', members, async member => {
      const values = backupProgramValues(cluster, member, await requiredFreeSpace(member))
      const text = template('etcd-backup.sh', values)
      return [
        directory(paths.backupDirectory(cluster), { mode: '0700' }),
        managedDirectory(cluster.install.directory),
        directory(dirname(paths.backupScript(cluster))),
        ...(await noOldMetrics(member)),
        // Only root may read the program, because backup.copy can hold a password.
        // The diff stays visible: redact.ts hides the line with that setting.
        file(paths.backupScript(cluster), cluster.backup.copy ? new Secret(text) : text, {
          mode: '0700',
          hideDiff: false,
        }),
      ]
    })

    // 2. Schedule it.
    await ensure(`Start the backup timer: ${cluster.backup.schedule}`, members, member => [
      serviceFile('/etc/systemd/system/etcd-backup.service', kernel =>
        template('etcd-backup.service', { ...backupServiceValues(cluster, member), ...kernel }),
      ),
      file(
        '/etc/systemd/system/etcd-backup.timer',
        template('etcd-backup.timer', backupTimerValues(cluster)),
      ),
      running('etcd-backup.timer', sh`systemctl enable --now etcd-backup.timer --no-block`),
    ])

    // 3. Take the first backup, to prove that the program works. --now also fetches a backup to this machine.
    if (!members.length) return
    const isFirst = !(await hostsWhere(members, member => hasBackup(member, newerThanFile))).length
    if (isFirst || options.own.has('now')) await reportDiagnosis(run)
    const savedOn = options.own.has('now') ? await backUpAndFetch(run, members) : undefined
    if (isFirst && !savedOn) await takeBackup(run, members)

    // 4. With backup.elsewhere, copy the backups and pki/ to restic. A broken repository cannot prevent step 3.
    if (cluster.backup.elsewhere) await copyElsewhere(run, members, cluster.backup.elsewhere, savedOn)
    else await removeCopyService(run)
    if (options.own.has('now')) await backUpPki(run, { alsoIfLostInRestic: true })
    else run.atEnd(backUpPki)
  },
)

export { formerDirectory }
