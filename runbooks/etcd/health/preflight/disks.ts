import { dirname, resolve } from 'node:path'
import { notice, type Problem, type Problems, refused, warning } from '../../../../lib/errors/problem.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { asWord, isPath } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { quote } from '../../../../lib/util/quote.ts'
import { bytes, linesOf } from '../../../../lib/util/text.ts'
import { dataAndWalPaths } from '../../cluster/directories.ts'
import {
  directoriesOf,
  isData,
  MOVE_DATA,
  type Mount,
  readableDirectories,
  readMounts,
  type Volume,
  volumesOf,
} from '../../cluster/disk-space.ts'
import { isMember, type Member } from '../../cluster/state.ts'
import { dataDirectory, dataParents } from '../../inventory/paths.ts'

const MB = 1_000_000
/** Free inodes. A restart creates only a few files, including the copies for its rollback. */
const MIN_INODES = { preflight: 1000, restart: 100 }
const IN_MEMORY = ['tmpfs', 'ramfs']
export const REMOTE = ['nfs', 'nfs4', 'cifs', 'smb3', '9p', 'ceph', 'fuse.sshfs', 'fuse.glusterfs']

/** Free bytes for a new installation. etcd keeps six WAL files of 64 MB (max-wals, SegmentSizeBytes). */
export const MIN_FREE = {
  data: 1000 * MB,
  WAL: 500 * MB,
  binaries: 250 * MB,
  backups: 0,
  settings: 10 * MB,
  packages: 100 * MB,
}

/** The `kind` of the findings that take effect at the next boot. */
export const NEXT_BOOT = 'next-boot'

/** Checks the file systems that the runbooks write to. */
export const diskProblems = (host: Host): Problems => [
  volumeProblems(host),
  isMember(host) && [linkedData(host), manualMounts(host)],
  mountedHostsFile(host),
]

const volumeProblems = async (host: Host) => {
  const [volumes, fstab] = await Promise.all([volumesOf(host), readMounts(host, '/etc/fstab')])
  return volumes.map(volume => {
    const problem = wrongMountOptions(host, volume) ?? unsafeForData(host, volume)
    return problem?.level === 'fail'
      ? problem
      : [problem, wrongBootOptions(volume, fstab), lowSpace(host, volume)]
  })
}

/** The disk of a member's data or log is read-only. Or it has no free inodes, and the member is running. */
export const unwritableData = async (member: Member): Promise<Problems[]> =>
  (await volumesOf(member, directoriesOf(member).filter(isData))).map(volume => [
    wrongMountOptions(member, volume),
    member.isActive && fewInodes(member, volume, MIN_INODES.restart),
  ])

const fewInodes = (host: Host, volume: Volume, needed: number, level = refused) => {
  const { inodes = Infinity, content, mountPoint } = volume
  if (inodes >= needed) return
  const preventsRestart = isMember(host) && host.hasData && isData(volume) && inodes < MIN_INODES.restart
  return level(`${inodes} inodes free for the ${content}`, {
    kind: preventsRestart ? 'inodes' : undefined,
    because: `etcd and the runbooks create files on ${mountPoint}, so it needs ${needed} free inodes`,
    next: ['remove small files of other programs there:', onHost(host, `df -i ${quote(mountPoint)}`)],
  })
}

const wrongMountOptions = (host: Host, { content, mountPoint, options }: Volume) => {
  const remount = (option: string) => onHost(host, `mount -o remount,${option} ${quote(mountPoint)}`)
  if (options.includes('ro'))
    return refused(`${mountPoint} is mounted read-only`, {
      because: `the ${content} cannot be written, and the cause may be a disk error`,
      next: [onHost(host, 'dmesg | tail'), 'if the disk is healthy:', remount('rw')],
    })
  if (content === 'binaries' && options.includes('noexec'))
    return refused(`${mountPoint} is mounted noexec`, {
      because: 'etcd would be installed there, and could not start',
      next: ['set install.directory to another disk, or run:', remount('exec')],
    })
}

const wrongBootOptions = (volume: Volume, fstab: Mount[]) => {
  const fatal = isData(volume) ? 'ro' : volume.content === 'binaries' && 'noexec'
  const entry = fstab.findLast(({ mountPoint }) => mountPoint === volume.mountPoint)
  if (!fatal || !entry?.options.includes(fatal)) return
  return warning(`/etc/fstab mounts ${volume.mountPoint} with the option ${fatal}`, {
    kind: NEXT_BOOT,
    because: 'etcd would not start after a reboot',
    next: `remove ${fatal} from that line of /etc/fstab`,
  })
}

const manualMounts = async (member: Member) =>
  linesOf(
    await member.output(sh`manual_mounts ${(await readableDirectories(member)).map(({ path }) => path)}`),
  ).map(path =>
    warning(`${asWord(path)} is mounted, but is not in /etc/fstab`, {
      kind: NEXT_BOOT,
      because: "etcd's files on it would be missing after a reboot",
      next: [
        'add this disk to /etc/fstab:',
        onHost(member, `findmnt -o UUID,TARGET,FSTYPE${isPath(path) ? ` ${path}` : ''}`),
      ],
    }),
  )

/** etcd.dataBase and etcd.walBase apply to all members, so they are fixed once any member has data. */
const canChoosePaths = ({ cluster }: Member) => !cluster.members.some(member => member.hasData)

const unsafeForData = (host: Host, volume: Volume) => {
  if (!isMember(host) || !isData(volume)) return
  const { path, content, mountPoint, type } = volume
  // A refusal would keep the operator from repairing an existing member.
  const problem = host.hasData ? warning : refused
  const [key, base] = [content === 'WAL' ? 'etcd.walBase' : 'etcd.dataBase', dirname(path)]
  const subject = `etcd's ${content} ${host.hasData ? 'is' : 'would be'}`
  const mount = `mount a local disk at ${base}`
  const useLocalDisk = host.hasData
    ? [`${mount}.`, MOVE_DATA]
    : canChoosePaths(host)
      ? `set ${key} to a directory on a local disk`
      : mount
  if (IN_MEMORY.includes(type))
    return problem(`${subject} in memory (${type} at ${mountPoint})`, {
      kind: NEXT_BOOT,
      because: "a reboot would erase the member's identity and its acknowledged writes",
      next: useLocalDisk,
    })
  if (content === 'data' && mountPoint === path)
    return problem(`its data directory ${path} is a mount point`, {
      because: 'a restore must rename this directory, and a mount point cannot be renamed',
      next: host.hasData
        ? [
            `on one member at a time: stop etcd, mount that disk on ${base}, move its files into ${path}, and run 03-datadir and 04-cluster.`,
            MOVE_DATA,
          ]
        : `mount that disk on ${base} instead`,
    })
  if (REMOTE.includes(type))
    return warning(`${subject} on ${type}`, {
      because: 'each write waits for another machine, and file locks and fsync may be unreliable',
      next: useLocalDisk,
    })
  // Test clusters live there. So only their first run warns, and --verbose shows the notice.
  if (type === 'overlay')
    return (host.hasData ? notice : warning)(`${subject} on overlay`, {
      because: 'the data is lost when the container is recreated',
      next: [`mount a volume at ${base}, unless this is a test`, host.hasData && MOVE_DATA],
    })
}

const lowSpace = (host: Host, volume: Volume) => {
  const { path, content, mountPoint, free } = volume
  const member = isMember(host) ? host : undefined
  const exists = content === 'binaries' ? member?.isInstalled : member?.hasData
  const message = `${bytes(free)} free for the ${content}`
  const df = onHost(host, `df -h ${quote(mountPoint)}`)
  const next =
    exists && isData(volume)
      ? ['free some space:', df, MOVE_DATA]
      : [`free some space, or mount a disk for ${path}:`, df]
  if (!exists && free < MIN_FREE[content])
    return refused(message, { because: `${mountPoint} needs at least ${bytes(MIN_FREE[content])}`, next })
  if (content === 'settings' && free < MIN_FREE.settings)
    return warning(message, {
      because: `each change writes to ${mountPoint}`,
      next: ['free some space:', df],
    })
  const inodes = fewInodes(host, volume, MIN_INODES.preflight, exists ? warning : refused)
  if (inodes) return inodes
  const reserve = reserveOn(volume, member?.status?.size ?? 0)
  if (reserve && free < reserve.size)
    return warning(message, {
      because: `${mountPoint} needs ${bytes(reserve.size)}, for ${reserve.purpose}`,
      next,
    })
}

/** The bytes that must stay free. 08-backup checks the room for the retention. */
const reserveOn = ({ content }: Volume, databaseSize: number) => {
  const walFile = 64 * MB
  if (content === 'WAL') return { size: walFile, purpose: 'the next WAL file' }
  // A restore or a backup copies the whole database twice.
  if (content === 'data' || content === 'backups')
    return { size: 2 * databaseSize + walFile, purpose: 'twice the database and the next WAL file' }
}

const linkedData = (member: Member) =>
  [...dataParents(member.cluster), ...dataAndWalPaths(member)].map(async path => {
    const file = await member.file(path)
    if (file?.type !== 'link') return
    const target = resolve(path, '..', file.target ?? '')
    return refused(`${path} is a link to ${file.target}`, {
      because: 'if the disk behind the link is missing, etcd starts without its data',
      next: canChoosePaths(member)
        ? `mount that disk on ${path} instead${isPath(target) ? `, or set etcd.dataBase (or etcd.walBase) to ${target}` : ''}`
        : [`mount that disk on ${path} instead, while this member is stopped.`, MOVE_DATA],
    })
  })

const mountedHostsFile = async (host: Host) => {
  const mounts = await readMounts(host, '/proc/mounts')
  if (!host.cluster.hostsFile || !mounts.some(({ mountPoint }) => mountPoint === '/etc/hosts')) return
  return refused('/etc/hosts is a mount point', {
    because: 'the container runtime writes this file, and it cannot be replaced from inside',
    next: "set hostsFile: false in the inventory, and add the names to the container's definition",
  })
}

const WRITES = 20
/** The 99th percentile of WAL fsyncs should be below 10 ms (etcd FAQ, "Performance"). */
const SLOW_MS = 10

/** The test would compete with a running etcd, so it skips members with data. */
const testFsync = async (member: Member, path: string) =>
  member.hasData ? undefined : member.output(sh`test_fsync ${path} ${WRITES} || :`)

/** The mean time of an fsync in ms. Undefined if the test did not run. It writes, so do not call it in a dry run. */
export const fsyncMs = async (member: Member, path = dataDirectory(member.cluster, member)) => {
  const seconds = (await testFsync(member, path))?.match(/copied, (\S+) s/)?.[1]
  return seconds ? (Number(seconds) * 1000) / WRITES : undefined
}

/** The disk for a new member's data or log is slow or not writable. It writes, so do not call it in a dry run. */
export const fsyncProblem = async (member: Member, path: string): Promise<Problem | undefined> => {
  const [output, volumes] = await Promise.all([testFsync(member, path), volumesOf(member)])
  const ms = (await fsyncMs(member, path)) ?? 0
  if (!output || volumes.some(volume => volume.path === path && volume.options.includes('ro'))) return
  if (!output.endsWith('synced'))
    return refused(`cannot write to the disk of ${dirname(path)}`, {
      because: linesOf(output)[0]!.replace(/^.*: */, ''),
      next: ['mount another disk there, or look for disk errors:', onHost(member, 'dmesg | tail')],
    })
  if (ms <= SLOW_MS) return
  return warning(`an fsync takes ${Math.round(ms)} ms`, {
    because: `etcd needs less than ${SLOW_MS} ms, and slow disk syncs cause leader elections`,
    next: 'give etcd its own SSD, or raise heartbeat-interval and election-timeout under etcd.config',
  })
}
