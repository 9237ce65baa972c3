import { posix } from 'node:path'
import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { quote } from '../../../lib/util/quote.ts'
import { bytes, linesOf } from '../../../lib/util/text.ts'
import { backupDirectory, dataDirectory, etcdDirectory, walDirectory } from '../inventory/paths.ts'

/** Bytes for the current and the next write-ahead log file. etcd preallocates both (wal.SegmentSizeBytes). */
export const WAL_FILES = 128_000_000

export type Directory = {
  path: string
  content: 'data' | 'WAL' | 'binaries' | 'backups' | 'settings' | 'packages'
}
export type Mount = { device: string; mountPoint: string; type: string; options: string[] }
/** `free` is in bytes. `inodes` is undefined if the file system has no fixed number of them. */
export type Volume = Directory & Mount & { free: number; inodes?: number }

/** Advice for a member that has data. Its paths in the inventory must stay. */
export const MOVE_DATA = 'To move the data to another disk, follow docs/bigger-disk.md'

/** The directories that the runbooks write to. */
export const directoriesOf = (host: Host): Directory[] => {
  if (host.role === 'loadBalancer') return [{ content: 'packages', path: '/var/lib' }]
  const { install } = host.cluster
  const wal = walDirectory(host.cluster, host)
  return [
    { content: 'data', path: dataDirectory(host.cluster, host) },
    ...(wal ? [{ content: 'WAL' as const, path: wal }] : []),
    { content: 'binaries', path: install.from === 'package' ? '/usr/bin' : install.directory },
    { content: 'backups', path: backupDirectory(host.cluster) },
    { content: 'settings', path: etcdDirectory },
  ]
}

/** Whether backups give no answer for 5 s, as on a lost share. Ask before each read: a hang fails all reads of its script. */
export const backupsHang = async (host: Host, directory = backupDirectory(host.cluster)): Promise<boolean> =>
  // A process that waits for a mount can ignore SIGKILL, so it must not hold the output open.
  (await host.output(sh`timeout -s KILL 5 stat -fL ${directory} >/dev/null 2>&1 || printf %s $?`)) === '137'

/** `directoriesOf`, without a backup directory that hangs. `unmountedBackups` reports that directory. */
export const readableDirectories = async (host: Host): Promise<Directory[]> => {
  const hangs = host.role === 'member' && (await backupsHang(host))
  return directoriesOf(host).filter(({ content }) => !hangs || content !== 'backups')
}

/** etcd itself writes to this directory. */
export const isData = ({ content }: Directory): boolean => content === 'data' || content === 'WAL'

/** Both files have the format of fstab(5), with octal escapes. */
export const readMounts = async (host: Host, path: '/proc/mounts' | '/etc/fstab'): Promise<Mount[]> =>
  linesOf(await host.text(path)).flatMap(line => {
    const [device = '', escaped = '', type = '', options = ''] = line.trim().split(/\s+/)
    if (device.startsWith('#') || !escaped.startsWith('/')) return []
    const mountPoint = escaped.replace(/\\(\d{3})/g, (_, octal) => String.fromCharCode(Number(`0o${octal}`)))
    return { device, mountPoint: posix.resolve(mountPoint), type, options: options.split(',') }
  })

/** The file system of each directory that df(1) reports. A member's data directory comes first. */
export const volumesOf = async (host: Host, chosen?: Directory[]): Promise<Volume[]> => {
  const directories = chosen ?? (await readableDirectories(host))
  const [df, mounts] = await Promise.all([
    host.output(sh`free_space ${directories.map(({ path }) => path)}`),
    readMounts(host, '/proc/mounts'),
  ])
  const [, ...lines] = linesOf(df)
  return directories.flatMap((directory, at) => {
    const [, kilobytes, allInodes, freeInodes, target] =
      lines[at]?.match(/(?<!\d)(\d+) +(\S+) +(\S+) +(.+)/) ?? []
    // The last mount hides earlier mounts on the same point.
    const mount = mounts.findLast(({ mountPoint }) => mountPoint === target)
    // Advice quotes this path, so it can keep its spaces.
    const mountPoint = target?.split(' ').map(asWord).join(' ') ?? ''
    // Btrfs reports 0 inodes in total, and CephFS has no number of free inodes.
    const hasInodeLimit = Number(allInodes) > 0 && Number(freeInodes) >= 0
    const inodes = hasInodeLimit ? Number(freeInodes) : undefined
    return mount ? { ...directory, ...mount, mountPoint, free: Number(kilobytes) * 1024, inodes } : []
  })
}

/** The file system with this content. */
export const volumeWith = async (host: Host, content: Directory['content']): Promise<Volume | undefined> =>
  (await volumesOf(host)).find(volume => volume.content === content)

/** A member has no room for `size` more bytes of data and `log` bytes of log files. `work` is a noun, such as `the restore`. */
export const tooLittleSpace = async (
  host: Host,
  size: number,
  work: string,
  log = WAL_FILES,
): Promise<Problem | undefined> => {
  // Only these directories, because a hung mount for backups must not block a repair.
  const [data, wal] = await volumesOf(host, directoriesOf(host).filter(isData))
  const refuse = ({ free, mountPoint }: Volume, needed: number) => {
    if (free >= needed) return
    return refused(
      `${host.name} has ${bytes(free)} free on ${mountPoint}, but ${work} needs ${bytes(needed)}`,
      {
        because: 'etcd stops when its disk is full',
        next: [
          `free more than ${bytes(needed - free)} or enlarge the disk, then run the same command again. To find large directories:`,
          onHost(host, `du -xh -t 100M ${quote(mountPoint)}`),
          `If it lists ${host.cluster.backup.directory}, move that directory to another disk on each member.`,
          'Set directory: NEW_PATH under backup, and run the same command again. Then update the backup timer:',
          runbookCommand('08-backup'),
          MOVE_DATA,
        ],
      },
    )
  }
  return (data && refuse(data, size + log)) ?? (wal && refuse(wal, log))
}

/** It follows links. mountpoint(1) exits with 32 for another directory, and with 1 for a missing one. */
export const isMountPoint = (host: Host, path: string): Promise<boolean> =>
  host.test(sh`mountpoint -q ${path} || exit $(($? == 32 ? 1 : $?))`)

/** The data directory cannot be renamed. */
export const dataIsMountPoint = async (host: Host) =>
  (await isMountPoint(host, dataDirectory(host.cluster, host))) &&
  refused(`The data directory of ${host.name} is a mount point, so it cannot be renamed`, {
    next: ['mount the disk one directory higher, at etcd.dataBase of the inventory.', MOVE_DATA],
  })
