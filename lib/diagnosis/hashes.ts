import type { ClusterState, Member } from '../cluster/state.ts'
import { onAll } from '../core/host.ts'
import { sh } from '../core/script.ts'

/** Bytes. A hash reads the whole database, so a larger database is hashed only after an alarm. */
const MAX_HASHED = 100e6

/** The one member whose keys differ, if all other members agree on the same revisions (etcd docs, "Data corruption"). */
export const divergedMember = async (
  { members }: ClusterState,
  hasAlarm = false,
): Promise<Member | undefined> => {
  const statuses = members.flatMap(({ status }) => status ?? [])
  // Versions of etcd can hash the same keys differently.
  const isRoutine = statuses.every(
    ({ size, version }) => size <= MAX_HASHED && version === statuses[0]!.version,
  )
  if (members.length < 3 || statuses.length < members.length || !(hasAlarm || isRoutine)) return

  const revision = Math.min(...statuses.map(status => status.revision))
  const replies = await onAll(members, ({ output, etcdctl }) =>
    output(sh`${etcdctl} endpoint hashkv -w json --rev ${revision}`),
  )
  const values = (key: string) => replies.map(reply => new RegExp(`"${key}":(-?\\d+)`).exec(reply ?? '')?.[1])
  const sums = values('hash')
  const isComparable = ['cluster_id', 'compact_revision'].every(key => new Set(values(key)).size === 1)
  if (!isComparable || sums.includes(undefined) || new Set(sums).size !== 2) return
  return members.find((_, at) => sums.filter(sum => sum === sums[at]).length === 1)
}
