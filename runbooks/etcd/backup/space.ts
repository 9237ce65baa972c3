import { type Advice, type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { bytes, count } from '../../../lib/util/text.ts'
import { volumeWith, WAL_FILES } from '../cluster/disk-space.ts'
import type { Member } from '../cluster/state.ts'
import { backupDirectory, backupService } from '../inventory/paths.ts'
import { backupsOn, type Manifest } from './manifest.ts'

/** The free space before a backup: this number of databases, plus `spare` bytes. */
type BackupRoom = { databases: number; spare: number }

/** The snapshot and its test restore exist at the same time. */
const OWN_DISK: BackupRoom = { databases: 2, spare: WAL_FILES }
/** One database for the snapshot, one for etcd's growth, and two for a restore. A defragmentation needs less. */
export const SHARED_DISK: BackupRoom = { databases: 4, spare: 2 * WAL_FILES }

const OTHER_DISK = 'set backup.directory to a directory on a larger disk.'
const RUN_08 = ['Then run:', runbookCommand('08-backup')]

/** The room that backups leave on this member. It depends on whether etcd writes to the same disk. */
export const requiredFreeSpace = async (host: Host): Promise<BackupRoom> => {
  const [backups, ...etcd] = await Promise.all(
    (['backups', 'data', 'WAL'] as const).map(async content => {
      const volume = await volumeWith(host, content)
      // Bind mounts and btrfs subvolumes have different mount points on one device.
      return volume?.device.startsWith('/') ? volume.device : volume?.mountPoint
    }),
  )
  return etcd.includes(backups) ? SHARED_DISK : OWN_DISK
}

/** Predicts `make_room` of the backup program. Undefined while a backup runs, because its scratch files take space. */
const readSpace = async (member: Member) => {
  const size = member.status?.size
  if (!size) return
  const { volume, room, backups, service } = await gather({
    volume: volumeWith(member, 'backups'),
    room: requiredFreeSpace(member),
    backups: backupsOn(member),
    service: member.unit(backupService),
  })
  if (!volume || service.ActiveState === 'activating') return
  const scheduled = backups.filter(backup => !backup.manual)
  const manual = backups.filter(backup => backup.manual)
  const freeWithout = (removed: Manifest[]) => removed.reduce((sum, backup) => sum + backup.size, volume.free)
  const needed = room.databases * size + room.spare
  const available = freeWithout([...scheduled.slice(1), ...manual.slice(1)])
  const fitting = Math.max(1, Math.floor((freeWithout(scheduled) - needed) / size))
  return { member, size, room, needed, available, fitting }
}

/** The next backup on this member would fail, even if it removed older backups. `apply` ends the advice. */
export const noRoomForBackup = async (member: Member, apply: Advice = RUN_08) => {
  const space = await readSpace(member)
  if (!space || space.available >= space.needed) return
  const { needed, available, room } = space
  return refused(
    `${member.name} has ${bytes(available)} of disk space for its next backup, but needs ${bytes(needed)}`,
    {
      because:
        room === SHARED_DISK
          ? 'etcd uses the same disk, and needs room to grow, defragment and restore'
          : 'the snapshot and its test restore exist at the same time',
      next: [
        `free more than ${bytes(needed - available)} on the disk of ${backupDirectory(member.cluster)}. Or ${OTHER_DISK}`,
        apply,
      ],
    },
  )
}

/** Warns about the member with room for the fewest backups, so the advice fits all members. */
export const retentionTooLong = async (members: Member[]): Promise<Problem | undefined> => {
  const [smallest] = (await onAll(members, readSpace))
    .flatMap(space => (space && space.available >= space.needed ? space : []))
    .sort((a, b) => a.fitting - b.fitting)
  if (!smallest) return
  const { member, size, fitting } = smallest
  const { keepHourly, keepDaily } = member.cluster.backup
  if (fitting >= keepHourly + keepDaily) return
  const daily = Math.min(keepDaily, Math.max(Math.floor(fitting / 2), fitting - keepHourly))
  const keepFewer = `set keepHourly: ${fitting - daily} and keepDaily: ${daily} under backup, or `
  return warning(
    `${member.name} has room for ${count(fitting, 'backup')} of ${bytes(size)}, but should keep ${keepHourly + keepDaily}. The oldest backups are removed early`,
    { next: [`${daily ? keepFewer : ''}${OTHER_DISK}`, RUN_08] },
  )
}
