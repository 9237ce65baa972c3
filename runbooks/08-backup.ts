import { dirname } from 'node:path'
import { refused, warning } from '../lib/errors/problem.ts'
import { directory, file } from '../lib/resources/files.ts'
import { serviceFile } from '../lib/resources/namespaces.ts'
import { running, unit } from '../lib/resources/systemd.ts'
import { compare } from '../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../lib/steps/host.ts'
import type { Run } from '../lib/steps/run.ts'
import { missingCopyProgram } from './etcd/backup/copy.ts'
import { newestBackupOf } from './etcd/backup/manifest.ts'
import { copyPki } from './etcd/backup/restic/pki.ts'
import { createRepository, repositoryExists } from './etcd/backup/restic/repository.ts'
import {
  copyServiceResources,
  credentialFiles,
  lastCopyOf,
  noCopyService,
} from './etcd/backup/restic/service.ts'
import { backUpAndFetch, takeBackup } from './etcd/backup/save.ts'
import { invalidSchedule } from './etcd/backup/schedule.ts'
import {
  backupProgramValues,
  backupServiceValues,
  backupTimeout,
  backupTimerValues,
} from './etcd/backup/service.ts'
import { backupRoom, noRoomForBackup, retentionTooLong } from './etcd/backup/space.ts'
import { inspect, type Member, membersOf } from './etcd/cluster/state.ts'
import { template } from './etcd/config/template.ts'
import { reportDiagnosis } from './etcd/health/members.ts'
import { dataTimeout } from './etcd/inventory/data-timeout.ts'
import {
  backupDirectory,
  backupScript,
  backupService,
  backupTimer,
  copyService,
} from './etcd/inventory/paths.ts'
import type { Elsewhere } from './etcd/inventory/schema/elsewhere.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { readProvided } from './etcd/pki/provided.ts'

export default runbook(
  import.meta,
  {
    title: 'Backup',
    summary: 'Schedule backups, or take a backup now',
    about: `
Installs a timer on every member that saves a snapshot of that member. No host needs another host's key, and a lost host
takes only its own copies with it. The snapshots are in <backup.directory>/<cluster>. Only root can read them, because a
snapshot holds every key of the cluster.

Each snapshot is verified: its checksum must match, and it is test-restored into a scratch directory. Then it gets its name
and a manifest with its cluster, revision, size and checksum. Only then are old snapshots removed. One snapshot stays for
each of the last 24 hours (backup.keepHourly), and one for each of 7 more days (backup.keepDaily).

With backup.elsewhere, each member also copies its snapshots to an encrypted restic repository, and reads them back. See
docs/restic.md. For any other tool, set backup.copy to a command that copies each good snapshot.

If the disk is too small for all snapshots, this runbook and status warn. A new backup then first removes the oldest scheduled
backups, then the oldest from --now and 10-upgrade. The newest of both kinds stays. On etcd's own disk, backups leave room
for three times the database.

The first backup is taken immediately, on a follower. --now takes another backup and fetches it to this machine.

A backup taken after an accident does not replace the good one. Each member keeps its last 10 backups from --now and
10-upgrade separately. The newest 24 other backups (backup.keepHourly) also stay, even if they are from the same hour.`,
    options: { now: 'take a backup now, and fetch it to backup.fetchTo' },
    examples: [
      'zx runbooks/08-backup.ts        # install the backup timer',
      'zx runbooks/08-backup.ts --now  # take a backup and fetch it',
      'journalctl -u etcd-backup       # on a member: the log of recent backups',
      'systemctl list-timers etcd-backup.timer',
    ],
    next: ({ own }) => [
      'zx runbooks/status.ts',
      ...(own.has('now') ? [] : ['zx runbooks/08-backup.ts --now']),
    ],
    prepare: cluster => {
      // Provided certificates decide which address the backup program connects to.
      readProvided(cluster)
      if (cluster.backup.elsewhere) credentialFiles(cluster.backup.elsewhere)
    },
  },
  async run => {
    const { cluster, members, options, check, ensure } = run

    const state = await inspect(cluster)
    await check('Check that etcd is installed', membersOf(state, members).map(notInstalled))
    await check('Check the backup schedule', members.map(invalidSchedule), missingCopyProgram(members))
    // Only warnings, because a full disk must not block new settings or the backups of other members.
    await run.report(
      membersOf(state, members).map(member => noRoomForBackup(member)),
      retentionTooLong(membersOf(state, members)),
    )

    await ensure('Install the backup program', members, async member => [
      directory(backupDirectory(cluster), { mode: '0700' }),
      directory(cluster.install.directory),
      directory(dirname(backupScript(cluster))),
      // Only root may read the program, because backup.copy can hold a password.
      file(
        backupScript(cluster),
        template('etcd-backup.sh', backupProgramValues(cluster, member, await backupRoom(member))),
        { mode: '0700' },
      ),
    ])
    await ensure(`Start the backup timer: ${cluster.backup.schedule}`, members, member => [
      serviceFile(`/etc/systemd/system/${backupService}`, kernel =>
        template('etcd-backup.service', { ...backupServiceValues(cluster, member), ...kernel }),
      ),
      file(`/etc/systemd/system/${backupTimer}`, template('etcd-backup.timer', backupTimerValues(cluster))),
      unit(backupTimer),
      running(backupTimer),
    ])

    if (!members.length) return
    const isFirst = !(await newestBackupOf(members))
    if (isFirst || options.own.has('now')) await reportDiagnosis(run)
    const savedOn = options.own.has('now') ? await backUpAndFetch(run, members) : undefined
    if (isFirst && !savedOn) await takeBackup(run, members)

    // The copies come last, so a broken repository cannot prevent a local backup.
    if (cluster.backup.elsewhere) await copyElsewhere(run, cluster.backup.elsewhere, savedOn)
    else
      await ensure('Remove the copy service', await hostsWhere(members, noCopyService), () => [noCopyService])
    await copyPki(run, { ifLost: options.own.has('now') })
  },
)

function notInstalled({ name, cluster, isInstalled }: Member) {
  return (
    !isInstalled &&
    refused(`etcd ${cluster.etcd.version} is not installed on ${name}, so there is nothing to back up`, {
      next: 'set up the cluster first:\nzx runbooks/all.ts',
    })
  )
}

/** Only new credentials and --now contact the repository. So its outage does not block an upgrade or a new member. */
async function copyElsewhere(run: Run, elsewhere: Elsewhere, savedOn?: Host) {
  const { cluster, members, check, change, changeLocally, ensure, report } = run
  const verified = await hostsWhere(
    reachable(cluster.members),
    async member => (await lastCopyOf(member)) && !(await compare(member, credentialFiles(elsewhere))).length,
  )

  // This check keeps wrong credentials from replacing the credentials that work.
  if (savedOn || !verified.length) {
    const exists = repositoryExists(elsewhere)
    await check(
      'Check the restic repository',
      exists.then(() => undefined),
    )
    if (!(await exists)) {
      await report(verified.length > 0 && warning(`${elsewhere.repository} is gone, with all earlier copies`))
      await changeLocally('Create the restic repository', () => createRepository(elsewhere), {
        required: true,
      })
    }
  }
  const resources = (member: Host) => copyServiceResources(member, elsewhere)
  await ensure('Install restic and the copy service', members, resources, { required: true })

  const untested = verified.length ? [] : await hostsWhere(members, member => newestBackupOf([member]))
  const options = {
    ...dataTimeout(cluster),
    timeout: backupTimeout(cluster),
    state: 'the local backups are good. The next backup tries the copy again',
    next: 'fix the cause, then run:\nzx runbooks/08-backup.ts --now',
  }
  await change(
    'Copy a backup to restic, and read it back',
    savedOn ? [savedOn] : untested,
    member => member.change(options)`run_backup ${copyService}`,
    options,
  )
}
