import { onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import type { ClusterState, Member } from '../cluster/state.ts'
import { UNIT } from '../inventory/paths.ts'

/** Bytes. A new hash reads the whole database, and that can stall the member. */
const MAX_HASHED = 100e6

/** A number in the JSON of `endpoint hashkv`, or of a log line. */
const field = (key: string) => (json?: string) => new RegExp(`"${key}":(-?\\d+)`).exec(json ?? '')?.[1]

/** The hash in each JSON text. Undefined if a hash is missing, or if the texts differ in a key of `scope`. */
export const comparableHashes = (
  replies: (string | undefined)[],
  scope = ['cluster_id', 'compact_revision'],
) => {
  const hashes = replies.map(field('hash'))
  const isSameScope = scope.every(key => new Set(replies.map(field(key))).size === 1)
  return isSameScope && hashes.every(hash => hash !== undefined) ? hashes : undefined
}

const newHashes = async (members: Member[]) => {
  const revision = Math.min(...members.map(({ status }) => status!.revision))
  const replies = await onAll(members, ({ output, etcdctl }) =>
    output(sh`${etcdctl} endpoint hashkv -w json --rev ${revision}`),
  )
  return comparableHashes(replies)
}

const compactionHashes = async (members: Member[]) => {
  const lines = await onAll(members, ({ output }) => output(sh`last_compaction_hash ${UNIT}`))
  return comparableHashes(lines, ['revision', 'compact-revision'])
}

/**
 * The one member whose keys differ, if all other members agree on the same revisions (etcd docs, "Data corruption").
 * Large databases are compared as of their last compaction. After an alarm, a new hash is tried first.
 */
export const divergedMember = async (
  { members }: ClusterState,
  hasAlarm = false,
): Promise<Member | undefined> => {
  const statuses = members.flatMap(({ status }) => status ?? [])
  // Versions of etcd can hash the same keys differently.
  const isOneVersion = statuses.every(({ version }) => version === statuses[0]!.version)
  if (members.length < 3 || statuses.length < members.length || !(hasAlarm || isOneVersion)) return

  const isSmall = statuses.every(({ size }) => size <= MAX_HASHED)
  let hashes = hasAlarm || isSmall ? await newHashes(members) : undefined
  if (!isSmall) hashes ??= await compactionHashes(members)
  if (!hashes || new Set(hashes).size !== 2) return
  return members.find((_, at) => hashes.filter(hash => hash === hashes[at]).length === 1)
}
