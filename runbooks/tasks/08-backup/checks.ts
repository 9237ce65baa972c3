import type { Options } from '../../../lib/cli/options.ts'
import { runbookCommand } from '../../../lib/errors/advice.ts'
import { NOT_SET_UP, notice, refused, stopIf, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { secretWouldBeLogged } from '../../../lib/ssh/sudo.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { missingCopyProgram } from '../../etcd/backup/copy.ts'
import { newestBackupOf } from '../../etcd/backup/manifest.ts'
import { ensureKnownHosts } from '../../etcd/backup/restic/host-keys.ts'
import { credentialFiles } from '../../etcd/backup/restic/service.ts'
import { invalidSchedule } from '../../etcd/backup/schedule.ts'
import { noRoomForBackup, retentionTooLong } from '../../etcd/backup/space.ts'
import { hangingOldDirectory, oldBackupDirectory, otherDirectories } from '../../etcd/backup/unlisted.ts'
import { unsafeBackupDirectory } from '../../etcd/cluster/directories.ts'
import { unmountedBackups } from '../../etcd/cluster/mounts.ts'
import { inspect, type Member, membersOf } from '../../etcd/cluster/state.ts'
import { oldLocalRestic, oldResticOn } from '../../etcd/health/preflight/packages.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { backupDirectory } from '../../etcd/inventory/paths.ts'
import type { RunSpec } from '../../etcd/inventory/run-state.ts'
import { readProvidedCertificates } from '../../etcd/pki/provided.ts'

/** Provided certificates decide which address the backup program connects to. @throws Problem exit 2 */
export async function checkLocalFiles(cluster: RunSpec, options: Options) {
  readProvidedCertificates(cluster)
  await ensureKnownHosts(cluster, options)
  if (cluster.backup.elsewhere) credentialFiles(cluster.backup.elsewhere)
}

/** `hosts` are the members that have their backup disk. */
export async function checkPrerequisites(run: Run<'now'>, hosts: Host[]) {
  const { cluster, options, check, report } = run
  await reportMissingDisks(run, hosts)
  const members = membersOf(await inspect(cluster), hosts)
  await stopIf(
    members.map(member => [unsafeBackupDirectory(member), loggedCredentials(member)]),
    formerDirectory(run),
  )
  await check('Check that etcd is installed', members.map(notInstalled))
  await check('Check the backup schedule', members.map(invalidSchedule), missingCopyProgram(members))
  // An old restic must not prevent a local backup in an emergency. Its copy is refused later.
  if (!options.own.has('now')) await stopIf(oldLocalRestic(cluster), members.map(oldResticOn))
  // Only warnings, because a full disk must not block new settings or the backups of other members.
  await report(
    members.map(member => noRoomForBackup(member)),
    retentionTooLong(members),
    hangingOldDirectory(cluster),
  )
}

/** A missing disk fails only a run that cannot do its own job. That run first does all its other work. */
async function reportMissingDisks({ traits, members, options, report, atEnd }: Run<'now'>, mounted: Host[]) {
  const missing = await unmountedBackups(members)
  if (!missing) return
  const isNow = options.own.has('now')
  const details = {
    ...missing.details,
    next: [missing.details.next, 'Then run:', runbookCommand('08-backup', isNow && '--now')],
  }
  if (isNow ? !mounted.length : traits.managesBackups)
    atEnd(() =>
      stopIf(
        refused(missing.message, { ...details, state: 'only the backups of these members were left out' }),
      ),
    )
  else await report(warning(missing.message, details))
}

/** A new directory gets a first backup. In a directory that was used before, an old backup would become the latest. */
export async function formerDirectory({ cluster }: Run) {
  const problem = await oldBackupDirectory(cluster)
  const others = await otherDirectories(cluster)
  if (problem?.level !== 'fail' || !(await newestBackupOf(others.map(({ host }) => host)))) return
  const own = backupDirectory(cluster)
  return refused(problem.message, {
    ...problem.details,
    next: [
      problem.details.next,
      `To go back to ${cluster.backup.directory}, first rename its old backups:`,
      others.map(({ host }) => onHost(host, `mv -T ${own} ${own}.old`)),
    ],
  })
}

/** For the run that takes the first backup. Afterwards, status reports it. */
export function onlyOnMembers({ backup }: ClusterSpec) {
  if (backup.elsewhere || backup.copy) return
  return notice('The backups stay on the members. If all members are lost, so are the backups', {
    next: [
      'to copy each backup to another place, see docs/restic.md. To fetch one to this machine:',
      runbookCommand('08-backup', '--now'),
    ],
  })
}

function notInstalled({ name, cluster, isInstalled }: Member) {
  return (
    !isInstalled &&
    refused(`etcd ${cluster.etcd.version} is not installed on ${name}, so there is nothing to back up`, {
      kind: NOT_SET_UP,
      next: ['set up the cluster first:', runbookCommand('all')],
    })
  )
}

/** Credentials that are already there need no upload, so --now still works. */
async function loggedCredentials(member: Member) {
  const { elsewhere } = member.cluster.backup
  if (!elsewhere || !member.sudoLogs?.input) return
  return (await compare(member, credentialFiles(elsewhere))).length > 0 && secretWouldBeLogged(member)
}
