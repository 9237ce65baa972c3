import { type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { quote } from '../../../lib/util/quote.ts'
import { names } from '../../../lib/util/text.ts'
import * as paths from '../inventory/paths.ts'
import { backupsHang, type Directory, directoriesOf, isData, readMounts } from './disk-space.ts'
import { inspectMember, type Member } from './state.ts'

// Disks that /etc/fstab lists, and that are not mounted. A later mount would hide whatever is written below them.

/** The mount point above a path that /etc/fstab lists, if nothing is mounted there. */
const missingMount = async (host: Host, path: string): Promise<string | undefined> => {
  const [fstab, mounts] = await Promise.all([
    readMounts(host, '/etc/fstab'),
    readMounts(host, '/proc/mounts'),
  ])
  const mounted = ['/', ...mounts.map(({ mountPoint }) => mountPoint)]
  return fstab
    .map(({ mountPoint }) => mountPoint)
    .find(mountPoint => !mounted.includes(mountPoint) && paths.isInDirectory(path, mountPoint))
}

const missingMounts = async (host: Host, directories: string[]): Promise<string[]> => {
  const found = await Promise.all(directories.map(path => missingMount(host, path)))
  return [...new Set(found.flatMap(mountPoint => mountPoint ?? []))]
}

const mountCommand = (host: Host, mountPoint: string) => onHost(host, `mount ${quote(mountPoint)}`)

/** Whether the member has the files of this data or WAL directory. */
const isInUse = (member: Member, { content }: Directory): boolean =>
  content === 'data' ? member.hasData : member.hasWal

/** The missing mount points of a member's data and write-ahead log, where it has these files or where it lacks them. */
const dataMounts = (member: Member, inUse: boolean) =>
  missingMounts(
    member,
    directoriesOf(member).flatMap(one => (isData(one) && isInUse(member, one) === inUse ? one.path : [])),
  )

/** Members lack their data or their write-ahead log, which may be on disks that are not mounted. */
export const unmountedData = async (members: Member[]): Promise<Problem | undefined> => {
  const missing = (member: Member) => dataMounts(member, false)
  const affected = await hostsWhere(reachable(members), async member => (await missing(member)).length)
  if (!affected.length) return
  return refused(`A data disk in /etc/fstab is not mounted on ${names(affected)}`, {
    because: 'that disk may have the newest data, and a later mount would hide new data',
    next: [
      'mount the data disk:',
      await onAll(affected, async member => (await missing(member)).map(path => mountCommand(member, path))),
      'If a disk is lost, replace it or remove its line from /etc/fstab. Then run:',
      runbookCommand('status'),
    ],
  })
}

/** All directories that the runbooks write to, except for etcd's data and the backups. */
const otherDirectories = (host: Host): string[] => [
  ...directoriesOf(host).flatMap(one => (isData(one) || one.content === 'backups' ? [] : one.path)),
  ...[paths.stateDirectory, paths.firewallDirectory, paths.unitFile, host.cluster.install.directory],
  ...(host.role === 'member'
    ? [host.cluster.install.bin, paths.sslDirectory, paths.copyState, host.cluster.monitoring.textfiles]
    : [paths.balancerSsl.directory, paths.keepalivedConfig]),
  ...(host.role === 'member' && paths.logFiles(host.cluster.etcd).length ? [paths.logDirectory] : []),
]

const unmountedDisk = async (host: Host): Promise<Problem | undefined> => {
  const [[inUse], [other]] = await Promise.all([
    host.role === 'member' ? inspectMember(host).then(member => dataMounts(member, true)) : [],
    missingMounts(host, otherDirectories(host)),
  ])
  if (inUse)
    return refused(`Nothing is mounted on ${inUse} of ${host.name}, but etcd has its files there`, {
      because: '/etc/fstab lists a disk there. Mounting it, also at the next boot, would hide these files',
      next: `do not mount it. Remove the line for ${inUse} from /etc/fstab on ${host.name}`,
    })
  if (!other) return
  return refused(`Nothing is mounted on ${other} of ${host.name}`, {
    because: '/etc/fstab lists a disk there. Mounting it later would hide the files that the runbooks write',
    next: ['mount it:', mountCommand(host, other), 'If the disk is lost, remove its line from /etc/fstab.'],
  })
}

/** Each host with a missing mount that `unmountedData` and `unmountedBackups` do not cover. */
export const unmountedDisks = (hosts: Host[]): Promise<(Problem | undefined)[]> => onAll(hosts, unmountedDisk)

const missingBackupMount = (member: Host) => missingMount(member, paths.backupDirectory(member.cluster))

/** The members whose backup directory is neither below a missing mount, nor hangs. */
export const withBackupDisk = <One extends Host>(members: One[]): Promise<One[]> =>
  hostsWhere(members, async member => !(await backupsHang(member)) && !(await missingBackupMount(member)))

/** Whether a member has its backup directory. One that hangs counts as existing. */
export const hasBackupDirectory = async (member: Host): Promise<boolean> =>
  (await backupsHang(member)) || Boolean(await member.file(paths.backupDirectory(member.cluster)))

/** A warning, or a refusal for a step that must write to these backup directories. */
export const unmountedBackups = async (members: Host[], level = warning): Promise<Problem | undefined> => {
  const hanging = await hostsWhere(reachable(members), backupsHang)
  if (hanging[0])
    return level(`${paths.backupDirectory(hanging[0].cluster)} gives no answer on ${names(hanging)}`, {
      because: 'its backups cannot be read, and no new backup can be saved there',
      next: [
        'repair that mount or its server. If it is lost, stop the backups that wait for it:',
        hanging.map(member => onHost(member, `systemctl stop 'etcd-backup*'`)),
        'Then set backup.directory to a directory on another disk.',
      ],
    })
  const affected = await hostsWhere(reachable(members), missingBackupMount)
  if (!affected.length) return
  return level(`The backup disk in /etc/fstab is not mounted on ${names(affected)}`, {
    because: 'its backups cannot be read, and a later mount would hide new backups',
    next: [
      'mount it:',
      await onAll(affected, async member => mountCommand(member, (await missingBackupMount(member))!)),
      'If the disk is lost, set backup.directory to a directory on another disk.',
    ],
  })
}
