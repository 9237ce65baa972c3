// Takes a backup on each member every hour. A snapshot of any one member has all keys of the cluster.
//
// By hand, one backup is:
//   etcdctl --endpoints=https://127.0.0.1:2379 --cacert=… --cert=… --key=… snapshot save FILE
//   etcdutl snapshot restore FILE --data-dir=SCRATCH    # a test: the snapshot must be usable
// The backup program does both with the admin certificate, and then removes old snapshots.
//
// To schedule it, on each member:
//   1. Create the backup directory, and install the programs, the service and the timer.
//      Run `systemctl daemon-reload` and `systemctl enable --now etcd-backup.timer`.
//   2. Take the first backup: `systemctl start etcd-backup`.
//   3. Copy the backups to another place: see docs/restic.md.
//
// The result, all owned by root, for the cluster demo:
//   /var/backups/etcd/demo/                    0700: the snapshots, each with a manifest in JSON
//   /opt/etcd/libexec/etcd-backup              0700: from templates/etcd-backup.sh
//   /opt/etcd/libexec/etcd-backup-metrics      0700: from templates/etcd-backup-metrics.sh, for node_exporter
//   /etc/systemd/system/etcd-backup.service    from templates/etcd-backup.service
//   /etc/systemd/system/etcd-backup.timer      from templates/etcd-backup.timer
//
// The core of etcd-backup.timer:
//   OnCalendar=hourly
//   Persistent=yes
//
// Inventory defaults: `backup: { schedule: hourly, keepHourly: 24, keepDaily: 7, directory: /var/backups/etcd }`
// So each member keeps its newest 24 snapshots, and one for each of 7 earlier days. 09-restore.ts restores one.
// docs/runbooks/08-backup.md shows the result.

import { dirname } from 'node:path'
import type { Host, KernelFeatures, Run } from '../lib/index.ts'
import {
  directory,
  file,
  hostsWhere,
  runbookCommand,
  running,
  Secret,
  serviceFile,
  sh,
  UNITS,
} from '../lib/index.ts'
import { withLosses } from '../lib/steps/ensure.ts'
import { backupProgramLosses, scheduleLosses } from './etcd/backup/losses.ts'
import { hasBackup } from './etcd/backup/manifest.ts'
import { backUpPki } from './etcd/backup/restic/pki.ts'
import { backUpAndFetch, takeBackup } from './etcd/backup/save.ts'
import {
  backupProgramValues,
  backupServiceValues,
  backupTimerValues,
  metricsProgramValues,
  removalOfOldMetrics,
} from './etcd/backup/service.ts'
import { requiredFreeSpace } from './etcd/backup/space.ts'
import { withBackupDisk } from './etcd/cluster/mounts.ts'
import { template } from './etcd/config/template.ts'
import { reportDiagnosis } from './etcd/health/members.ts'
import { managedDirectory } from './etcd/inventory/managed-directory.ts'
import * as paths from './etcd/inventory/paths.ts'
import { hostsThatMayChange } from './etcd/inventory/protections.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { checkLocalFiles, checkPrerequisites, onlyOnMembers } from './tasks/08-backup/checks.ts'
import { backUpIfGuardsRefuse, withoutLosses } from './tasks/08-backup/emergency.ts'
import { guards } from './tasks/08-backup/guards.ts'
import { copySettings, endPkiCopies, updateResticCopies } from './tasks/08-backup/restic.ts'

export default runbook(
  import.meta,
  {
    title: 'Backup',
    summary: 'Schedule backups, or take a backup now',
    traits: { appliesInventory: 'part', managesBackups: true },
    options: { now: 'take a backup now, and fetch it to backup.fetchTo' },
    targetHosts: 'members',
    extraCommonOptions: ['confirm-cluster'],
    examples: [
      'zx runbooks/08-backup.ts        # install the backup timer',
      'zx runbooks/08-backup.ts --now  # take a backup and fetch it',
      'journalctl -u etcd-backup       # on a member: the log of recent backups',
      'systemctl list-timers etcd-backup.timer',
    ],
    next: ({ own }) => [runbookCommand('status'), !own.has('now') && runbookCommand('08-backup', '--now')],
    prepare: checkLocalFiles,
    ...guards,
  },
  async run => {
    if (run.options.own.has('now')) await backUpNow(run)
    else await scheduleBackups(run)
  },
)

// ---- The schedule ----

async function scheduleBackups(run: Run<'now'>) {
  const members = await withBackupDisk(run.members) // leaves out a member whose backup disk is not mounted
  await checkPrerequisites(run, members)
  if (!members.length) return

  // 1. Install the program and its timer. Fewer backups or copies than today need the cluster's name.
  const changing = await hostsThatMayChange(run, members, backupSettings)
  await installProgramAndTimer(run, changing)

  // 2. Take the first backup with `systemctl start etcd-backup`, to prove that the program works.
  const withBackup = await hostsWhere(members, member => hasBackup(member))
  if (!withBackup.length) {
    await reportDiagnosis(run) // warns if a member is unhealthy
    await takeBackup(run, members)
    await run.report(onlyOnMembers(run.cluster))
  }

  // 3. Copy the backups and pki/ to restic. A broken repository cannot prevent step 2. This step needs
  //    `backup: { elsewhere: { repository: s3:s3.example.com/etcd, passwordFile: secrets/restic } }`.
  await updateResticCopies(run, changing)
  await endPkiCopies(run)
  run.atEnd(backUpPki)
}

async function installProgramAndTimer({ cluster, ensure }: Run, members: Host[]) {
  await ensure('Install the backup program', members, backupProgram)
  await ensure(`Start the backup timer: ${cluster.backup.schedule}`, members, backupTimer)
}

async function backupSettings(member: Host) {
  return [...(await backupProgram(member)), ...backupTimer(member), copySettings(member)]
}

/** The program runs `etcdctl snapshot save`, test-restores the snapshot, and removes old snapshots. */
async function backupProgram(member: Host) {
  const { cluster } = member
  const program = paths.backupScript(cluster) // /opt/etcd/libexec/etcd-backup
  const text = template(
    'etcd-backup.sh',
    backupProgramValues(cluster, member, await requiredFreeSpace(member)),
  )
  const metrics = template('etcd-backup-metrics.sh', metricsProgramValues(cluster, member))
  return [
    directory(paths.backupDirectory(cluster), { mode: '0700' }), // /var/backups/etcd/demo
    managedDirectory(cluster.install.directory),
    directory(dirname(program)),
    ...(await removalOfOldMetrics(member)),
    file(paths.metricsScript(cluster), metrics, { mode: '0700' }), // the service runs it after each backup
    // The program has the command of `backup: { copy: 'rclone copy "$SNAPSHOT" offsite:etcd/' }`, which can hold a
    // password. So only root may read the program, and a diff shows only the other lines.
    withLosses(
      file(program, cluster.backup.copy ? new Secret(text) : text, { mode: '0700', hideDiff: false }),
      () => backupProgramLosses(member, text),
    ),
  ]
}

/** The service and the timer, in /etc/systemd/system. Hourly, or with `backup: { schedule: '*:0/15' }` more often. */
function backupTimer(member: Host) {
  const { cluster } = member
  // The sandbox in the service depends on what the host's kernel allows.
  const service = (kernel: KernelFeatures) =>
    template('etcd-backup.service', { ...backupServiceValues(cluster, member), ...kernel })
  const timer = template('etcd-backup.timer', backupTimerValues(cluster))
  return [
    serviceFile(UNITS + paths.backupService, service, { mode: '0644' }),
    withLosses(file(UNITS + paths.backupTimer, timer, { mode: '0644' }), () => scheduleLosses(member)),
    running('etcd-backup.timer', sh`systemctl enable --now etcd-backup.timer --no-block`),
  ]
}

// ---- With --now ----

async function backUpNow(run: Run<'now'>) {
  // If the cluster is in no state for changes, the installed program takes the backup.
  const isDone = await backUpIfGuardsRefuse(run)
  if (isDone) return

  const members = await withBackupDisk(run.members)
  await checkPrerequisites(run, members)
  if (!members.length) return
  const changing = await withoutLosses(run, members, backupSettings)
  await installProgramAndTimer(run, changing)

  await reportDiagnosis(run)
  const savedOn = await backUpAndFetch(run, members)
  await updateResticCopies(
    run,
    changing,
    changing.find(({ name }) => name === savedOn.name),
  )
  await backUpPki(run, { alsoIfLostInRestic: true })
}

export { formerDirectory } from './tasks/08-backup/checks.ts'
