import { dirname } from 'node:path'
import { type Problems, refused } from '../../../lib/errors/problem.ts'
import { admitsGroup, admitsOthers, wouldExposeFiles } from '../../../lib/resources/directories.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import { hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { partsOf } from '../../etcd/cluster/directories.ts'
import { readMounts } from '../../etcd/cluster/disk-space.ts'
import type { Member } from '../../etcd/cluster/state.ts'
import {
  dataDirectory,
  dataParents,
  ETCD_USER,
  etcdDirectory,
  isInDirectory,
  walDirectory,
} from '../../etcd/inventory/paths.ts'

// The place of the adopted data. The data is only renamed, so it stays on its file system.

const mountPointOf = async (member: Member, path: string): Promise<string> => {
  const [resolved, mounts] = await Promise.all([
    member.output(sh`readlink -m ${path}`),
    readMounts(member, '/proc/mounts'),
  ])
  const above = mounts.map(({ mountPoint }) => mountPoint).filter(one => isInDirectory(resolved, one))
  return above.sort().at(-1) ?? '/'
}

const canRename = async (member: Member, from: string, to: string): Promise<boolean> => {
  const [source, target] = await Promise.all([from, to].map(path => mountPointOf(member, path)))
  return source === target
}

/** The highest directory of etcd that contains `data`, or `data` itself. The adoption gives it to root, so no chown is needed. */
const baseOf = async (host: Member, data: string): Promise<string> => {
  const parent = dirname(data)
  const [found, isSameDisk] = await Promise.all([host.file(parent), canRename(host, data, parent)])
  const isOfEtcd = found?.owner === ETCD_USER || (/\/default$|\.etcd$/.test(data) && /etcd/.test(parent))
  const { install, backup } = host.cluster
  const isShared = [install.directory, backup.directory, etcdDirectory, host.unmanaged!.binary].some(path =>
    isInDirectory(path, parent),
  )
  return data !== '/' && isOfEtcd && !isShared && isSameDisk ? baseOf(host, parent) : data
}

/** The user etcd cannot enter the home of another user, and temporary files get deleted. */
const HOME_OR_TMP = /^\/(root|home\/[^/]+|(var\/)?tmp)\//

/** `etcd.dataBase` for these unmanaged members: the highest of their bases that is on the disk of each member's data. */
export const commonDataBase = async (members: Member[]): Promise<string> => {
  const bases = (await onAll(members, member => baseOf(member, member.unmanaged!.data))).sort()
  const better = bases.some(base => HOME_OR_TMP.test(base))
    ? [members[0]!.cluster.etcd.dataBase, '/home/etcd']
    : []
  for (const base of [...better, ...bases]) {
    const fitting = await hostsWhere(members, member => canRename(member, member.unmanaged!.data, base))
    if (fitting.length === members.length) return base
  }
  return bases[0]!
}

/** The data or the write-ahead log cannot be renamed to its place in the inventory. */
export const otherFileSystem = (member: Member): Problems => {
  const { name, cluster, unmanaged } = member
  const moves = [
    ['etcd.dataBase', unmanaged?.data, dataDirectory(cluster, member)],
    ['etcd.walBase', unmanaged?.wal, walDirectory(cluster, member)],
  ]
  return moves.map(async ([key, from, to]) => {
    if (!from || !to || (await canRename(member, from, to))) return
    return refused(`${key} is on another file system than ${from} on ${name}`, {
      because: 'an adoption renames the data, and does not copy it',
      next: `set ${key} to a directory on the file system at ${asWord(await mountPointOf(member, from))}`,
    })
  })
}

/** A directory above the data that only root can enter. The user etcd may not exist yet, so this reads the modes. */
export const closedParents = (member: Member): Problems => {
  const bases = dataParents(member.cluster)
  if (!member.unmanaged || member.unmanaged.user === ETCD_USER) return
  // The adoption sets the modes of the bases.
  const above = bases.flatMap(partsOf).filter(path => !bases.includes(path))
  return above.map(async path => {
    const found = await member.file(path)
    if (found?.owner !== 'root' || admitsOthers(found)) return
    if (found.group === ETCD_USER && admitsGroup(found)) return
    const exposed = await wouldExposeFiles(member, path, found)
    return refused(`The user etcd cannot enter ${path} on ${member.name}`, {
      because: 'etcd runs as that user after the adoption, and its data is below that directory',
      next: [
        exposed?.details.next,
        `let all users pass through ${path}:`,
        onHost(member, `chmod o+x ${path}`),
      ],
    })
  })
}
