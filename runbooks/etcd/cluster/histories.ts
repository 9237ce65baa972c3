import { type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { except, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { groupsOf } from '../../../lib/util/functions.ts'
import { UNIT } from '../inventory/paths.ts'
import { comparableHashes, hashesAt, isAheadOf, loadedRevision, MAX_HASHED } from './data-comparison.ts'
import { clustersOf } from './identity.ts'
import { linksWithoutLeader } from './member-status.ts'
import { type ClusterState, type Member, serving } from './state.ts'

// Finds members whose data has a different history: after a restore by hand, a reverted disk, or corruption.

/** Members with the same data. The first member has the most writes. */
export type History = { members: Member[]; revision: number }

const compactionHashes = async (members: Member[]) => {
  const lines = await onAll(members, ({ output }) => output(sh`last_compaction_hash ${UNIT}`))
  return comparableHashes(lines, ['revision', 'compact-revision'])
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
  return isSmall ? hashes : (hashes ?? compactionHashes(members))
}

/** Such members cannot be hashed, or have writes beyond the hash. */
const byRevision = async (members: Member[]) => groupsOf(members, await onAll(members, loadedRevision))

const splitByData = async (cluster: Member[], hasAlarm: boolean): Promise<Member[][]> => {
  const leader = cluster.find(({ status }) => status!.isLeader)
  const ahead = await hostsWhere(cluster, member => leader && isAheadOf(leader, member))
  const others = except(cluster, ahead)
  const hashed = others.filter(canHash)
  const hashes = await readHashes(hashed, hasAlarm)
  return [...(new Set(hashes).size > 1 ? groupsOf(hashed, hashes!) : [others]), ...(await byRevision(ahead))]
}

/** A member without a leader has keys of a cluster that does not serve, or is ahead of its own cluster. */
const isLeftBehind = async (member: Member): Promise<boolean> => {
  const { status, hasProcess, hasData, leftAt, cluster } = member
  if (status || !hasProcess || !hasData || leftAt || !cluster.lists.length) return false
  const own = await linksWithoutLeader(member)
  // Revision 1 means that it was started empty.
  if (!own || ((await loadedRevision(member)) ?? 1) === 1) return false
  const list = cluster.lists.find(({ members }) => members.some(({ id }) => id === own.id))
  const leader = serving(cluster).find(({ status }) => status!.list === list)
  return !list || (leader !== undefined && isAheadOf(leader, member))
}

const historyOf = async (group: Member[]): Promise<History> => ({
  members: group.toSorted((a, b) => Number(b.status?.isLeader ?? 0) - Number(a.status?.isLeader ?? 0)),
  revision: Math.max(...(await onAll(group, async member => (await loadedRevision(member)) ?? 0))),
})

/**
 * The running members by the history of their data, with the highest revision first. Empty unless there are at least two.
 * Large databases are compared as of their last compaction. After a CORRUPT alarm, a new hash is tried first.
 */
export const differentHistories = async (state: ClusterState, hasAlarm = false): Promise<History[]> => {
  const groups = await Promise.all([
    ...clustersOf(state).map(cluster => splitByData(cluster, hasAlarm)),
    hostsWhere(state.members, isLeftBehind).then(byRevision),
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
