import { type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { except, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { groupsOf } from '../../../lib/util/functions.ts'
import {
  compactionHashes,
  hashesAt,
  isAheadOf,
  loadedRevision,
  MAX_HASHED,
  recordedHashes,
} from './data-comparison.ts'
import type { MemberList } from './etcdctl-json.ts'
import { byClusterId, clustersOf } from './identity.ts'
import { idsInLog } from './member-status.ts'
import { type ClusterState, type Member, quorum, serving } from './state.ts'

// Finds members whose data has a different history: after a restore by hand, a reverted disk, or corruption.

/** Members with the same data. `revision` is 0 if none of them has loaded its data. */
export type History = { members: Member[]; revision: number }

/** The hashes of the last compaction, or of 14-maintenance. Equal hashes may be older than a difference. */
const earlierHashes = async (members: Member[]) => {
  const all = (await Promise.all([compactionHashes(members), recordedHashes(members)])).filter(Boolean)
  return all.find(hashes => new Set(hashes).size > 1) ?? all[0]
}

/** A learner computes no hash, and etcd answers no client before its first commit. */
const canHash = ({ status, isActive }: Member): boolean => status?.isLearner === false && isActive

/** Empty if there is nothing to compare. Undefined if the hashes are not available. */
const readHashes = async (members: Member[], hasAlarm: boolean) => {
  const statuses = members.map(({ status }) => status!)
  // Versions of etcd can hash the same keys differently.
  const isOneVersion = statuses.every(({ version }) => version === statuses[0]!.version)
  if (members.length < 2 || !(hasAlarm || isOneVersion)) return []

  const isSmall = statuses.every(({ size }) => size <= MAX_HASHED)
  const revision = Math.min(...statuses.map(({ revision }) => revision))
  const hashes = hasAlarm || isSmall ? await hashesAt(members, revision) : undefined
  return isSmall ? hashes : (hashes ?? earlierHashes(members))
}

const splitByData = async (cluster: Member[], hasAlarm: boolean): Promise<Member[][]> => {
  const leader = cluster.find(({ status }) => status!.isLeader)
  const ahead = await hostsWhere(cluster, member => leader && isAheadOf(leader, member))
  const others = except(cluster, ahead)
  const hashed = others.filter(canHash)
  const hashes = await readHashes(hashed, hasAlarm)
  const groups = new Set(hashes).size > 1 ? groupsOf(hashed, hashes!) : [others]
  return ahead.length ? [...groups, ahead] : groups
}

/** A member without a leader has the keys of a cluster that does not serve, or is ahead of its own cluster. */
const isLeftBehind = async (member: Member): Promise<boolean> => {
  const { id, status, hasData, leftAt, cluster } = member
  if (status || !hasData || leftAt || !cluster.lists.length) return false
  // Revision 1 means that it was started empty.
  if ((await loadedRevision(member)) === 1) return false
  const list = cluster.lists.find(({ members }) => members.some(entry => entry.id === id))
  const leader = list && serving(cluster).find(({ status }) => status!.list === list)
  if (list) return leader !== undefined && (await isAheadOf(leader, member)) === true
  // A member that was removed has the ID of its cluster. After --force-new-cluster, most members look like that.
  const { clusterId } = await idsInLog(member)
  const isFormerCluster = ({ id, members }: MemberList) =>
    id === (clusterId ?? id) && members.length >= quorum(cluster.members.length)
  return !cluster.lists.some(isFormerCluster)
}

const historyOf = async (group: Member[]): Promise<History> => ({
  members: group,
  revision: Math.max(...(await onAll(group, async member => (await loadedRevision(member)) ?? 0))),
})

/**
 * The members by the history of their data, with the highest revision first. Empty unless there are at least two.
 * Large databases are compared by their earlier hashes. After a CORRUPT alarm, a new hash is tried first.
 */
export const differentHistories = async (state: ClusterState, hasAlarm = false): Promise<History[]> => {
  const groups = await Promise.all([
    ...clustersOf(state).map(cluster => splitByData(cluster, hasAlarm)),
    hostsWhere(state.members, isLeftBehind).then(byClusterId),
  ])
  if (groups.flat().length < 2) return []
  const histories = await Promise.all(groups.flat().map(historyOf))
  return histories.sort((a, b) => b.revision - a.revision || b.members.length - a.members.length)
}

/** A warning if `differentHistories` lacks a hash. A large database has none between a restart and the next compaction. */
export const notCompared = async (state: ClusterState, hasAlarm = false): Promise<Problem | undefined> => {
  const isUnread = state.members.some(({ status, isActive }) => isActive && !status)
  const [cluster = []] = clustersOf(state)
  if (!isUnread && (await readHashes(cluster.filter(canHash), hasAlarm))) return
  return warning('The data of the members was not compared, so corrupt data could spread', {
    because: 'not every member has reported a hash of the same revisions',
    next: serving(state).length === state.members.length && [
      'to compare the data:',
      runbookCommand('14-maintenance', '--compare'),
    ],
  })
}
