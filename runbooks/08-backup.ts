import { dirname } from 'node:path'
import { Secret } from '../lib/util/secret.ts'
import { hasBackup } from './etcd/backup/manifest.ts'
import { backUpPki } from './etcd/backup/restic/pki.ts'
import { credentialFiles, noCopyService } from './etcd/backup/restic/service.ts'
import { backUpAndFetch, takeBackup } from './etcd/backup/save.ts'
import { backupProgramValues, backupServiceValues, backupTimerValues } from './etcd/backup/service.ts'
import { backupRoom } from './etcd/backup/space.ts'
import { reportDiagnosis } from './etcd/health/members.ts'
import {
  directory,
  file,
  hostsWhere,
  paths,
  runbook,
  running,
  serviceFile,
  sh,
  template,
  zx,
} from './etcd/index.ts'
import { readProvided } from './etcd/pki/provided.ts'
import { checkBackups } from './tasks/08-backup/checks.ts'
import { backUpDespiteGuards } from './tasks/08-backup/emergency.ts'
import { copyElsewhere } from './tasks/08-backup/restic.ts'

// Installs a timer on each member. It runs templates/etcd-backup.sh, which saves a snapshot with `etcdctl snapshot save`,
// tests it with `etcdutl snapshot restore`, and then removes old snapshots. `systemctl start etcd-backup` takes one now.
export default runbook(
  import.meta,
  {
    title: 'Backup',
    summary: 'Schedule backups, or take a backup now',
    options: { now: 'take a backup now, and fetch it to backup.fetchTo' },
    changesOnly: 'members',
    examples: [
      'zx runbooks/08-backup.ts        # install the backup timer',
      'zx runbooks/08-backup.ts --now  # take a backup and fetch it',
      'journalctl -u etcd-backup       # on a member: the log of recent backups',
      'systemctl list-timers etcd-backup.timer',
    ],
    next: ({ own }) => [zx('status'), !own.has('now') && zx('08-backup', '--now')],
    exceptions: [
      {
        guards: 'all',
        options: ['now'],
        reason:
          'A backup only needs a member with the data of this cluster. Where a guard would refuse, the run warns, and leaves an installed backup service as it is.',
      },
      { guards: ['unfinished-move'], reason: 'The new members need their backups during the move.' },
    ],
    prepare: cluster => {
      // Provided certificates decide which address the backup program connects to.
      readProvided(cluster)
      if (cluster.backup.elsewhere) credentialFiles(cluster.backup.elsewhere)
    },
  },
  async (run, { since }: { since?: string } = {}) => {
    const { cluster, members, options, ensure } = run

    if (options.own.has('now') && (await backUpDespiteGuards(run))) return
    await checkBackups(run)

    await ensure('Install the backup program', members, async member => {
      const values = backupProgramValues(cluster, member, await backupRoom(member))
      const text = template('etcd-backup.sh', values)
      return [
        directory(paths.backupDirectory(cluster), { mode: '0700' }),
        directory(cluster.install.directory),
        directory(dirname(paths.backupScript(cluster))),
        // Only root may read the program, because backup.copy can hold a password.
        // The diff stays visible: redact.ts hides the line with that setting.
        file(paths.backupScript(cluster), cluster.backup.copy ? new Secret(text) : text, {
          mode: '0700',
          secret: false,
        }),
      ]
    })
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

    if (!members.length) return
    const isFirst = !(await hostsWhere(members, member => hasBackup(member, since))).length
    if (isFirst || options.own.has('now')) await reportDiagnosis(run)
    const savedOn = options.own.has('now') ? await backUpAndFetch(run, members) : undefined
    if (isFirst && !savedOn) await takeBackup(run, members)

    // The copies come last, so a broken repository cannot prevent a local backup.
    if (cluster.backup.elsewhere) await copyElsewhere(run, cluster.backup.elsewhere, savedOn)
    else
      await ensure('Remove the copy service', await hostsWhere(members, noCopyService), () => [noCopyService])
    if (options.own.has('now')) await backUpPki(run, { ifLost: true })
    else run.atEnd(backUpPki)
  },
)
