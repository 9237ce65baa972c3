import { type Problem, refused } from '../../../lib/errors/problem.ts'
import { type Cluster, hostsWhere } from '../../../lib/steps/host.ts'
import { bytes } from '../../../lib/util/text.ts'
import { volumeWith, WAL_FILES } from '../../etcd/cluster/disk-space.ts'
import { inspect, type Member } from '../../etcd/cluster/state.ts'
import { isAdopted } from './checks.ts'

// The one snapshot that is saved before the first member changes.

export const snapshotPath = ({ backup, name }: Cluster): string =>
  `${backup.directory}/${name}-before-17-adopt.db`

/** A follower, if there is one. Undefined if a member is adopted, or has a snapshot from the last 24 hours. */
export const memberForSnapshot = async (cluster: Cluster): Promise<Member | undefined> => {
  const { members } = await inspect(cluster)
  const saved = await hostsWhere(
    members,
    async ({ file }) =>
      Math.abs(Date.now() / 1000 - ((await file(snapshotPath(cluster)))?.modified ?? 0)) < 86_400,
  )
  if (saved.length || members.some(isAdopted)) return
  return members.find(({ status }) => status?.isLeader === false) ?? members[0]
}

/** etcd may use the same disk. So space for another database and its log files must remain. */
export const noSpaceForSnapshot = async (member: Member): Promise<Problem | undefined> => {
  const volume = await volumeWith(member, 'backups')
  const needed = 2 * (member.status?.size ?? 0) + WAL_FILES
  if (!volume || volume.free >= needed) return
  return refused(
    `${member.name} has ${bytes(volume.free)} free for ${member.cluster.backup.directory}, but the snapshot needs ${bytes(needed)}`,
    {
      because: 'a full disk can stop etcd',
      next: `free more than ${bytes(needed - volume.free)}, or set backup.directory to a directory on another disk`,
    },
  )
}
