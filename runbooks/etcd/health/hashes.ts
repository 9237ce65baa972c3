import { type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { comparableHashes, hashesAt, MAX_HASHED } from '../cluster/data-comparison.ts'
import { type ClusterState, type Member, serving } from '../cluster/state.ts'
import { UNIT } from '../inventory/paths.ts'

const newHashes = (members: Member[]) =>
  hashesAt(members, Math.min(...members.map(({ status }) => status!.revision)))

const compactionHashes = async (members: Member[]) => {
  const lines = await onAll(members, ({ output }) => output(sh`last_compaction_hash ${UNIT}`))
  return comparableHashes(lines, ['revision', 'compact-revision'])
}

/** Empty if a comparison could not name a member. Undefined if it could, but the hashes are not available. */
const readHashes = async ({ members, lists }: ClusterState, hasAlarm = false) => {
  const statuses = members.flatMap(({ status }) => status ?? [])
  // Versions of etcd can hash the same keys differently.
  const isOneVersion = statuses.every(({ version }) => version === statuses[0]!.version)
  const allRun = members.every(({ status, isActive }) => status || isActive)
  if (members.length < 3 || lists.length > 1 || !allRun || !(hasAlarm || isOneVersion)) return []
  if (statuses.length < members.length) return

  const isSmall = statuses.every(({ size }) => size <= MAX_HASHED)
  const hashes = hasAlarm || isSmall ? await newHashes(members) : undefined
  return isSmall ? hashes : (hashes ?? compactionHashes(members))
}

/**
 * The one member whose keys differ, if all other members agree on the same revisions (etcd docs, "Data corruption").
 * Large databases are compared as of their last compaction. After an alarm, a new hash is tried first.
 */
export const divergedMember = async (state: ClusterState, hasAlarm = false): Promise<Member | undefined> => {
  const hashes = await readHashes(state, hasAlarm)
  if (!hashes || new Set(hashes).size !== 2) return
  return state.members.find((_, at) => hashes.filter(hash => hash === hashes[at]).length === 1)
}

/** A warning if `divergedMember` lacks a hash. A large database has none between a restart and the next compaction. */
export const notCompared = async (state: ClusterState, hasAlarm = false): Promise<Problem | undefined> => {
  if (await readHashes(state, hasAlarm)) return
  return warning('The data of the members was not compared, so corrupt data could spread', {
    because: 'not every member has reported a hash of the same revisions',
    next: serving(state).length === state.members.length && [
      'to compare the data:',
      runbookCommand('14-maintenance', '--compare'),
    ],
  })
}
