import { DEFAULT_QUOTA } from '../config/etcd-yaml.ts'
import { onAll, reachable } from '../core/host.ts'
import { type Problem, refused } from '../errors/problem.ts'
import { dataDirectory } from '../inventory/paths.ts'
import { bytes, names } from '../util/text.ts'
import type { ClusterState, Member } from './state.ts'

const KEY = 'quota-backend-bytes'
/** A quota must leave room for the writes that arrive during a rolling restart or a join. */
const MAX_USAGE = 0.9

/** etcd reads 0 as the default, and a negative value as no limit. */
const limitOf = (value: unknown): number =>
  Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value) || DEFAULT_QUOTA

/** The quota that a member runs with, or would start with. 0 for a host without settings. */
const currentQuota = ({ status, unmanaged, settings }: Member): number => {
  if (status?.quota) return limitOf(status.quota)
  const flags = unmanaged?.settings ?? settings
  return flags ? limitOf(flags[KEY]) : 0
}

/** etcd preallocates its file, so the file size is used only if no member reports a size. */
const largestDatabase = async (state: ClusterState): Promise<number> => {
  const reported = Math.max(...state.members.map(({ status }) => status?.size || 0))
  if (reported) return reported
  const files = await onAll(reachable(state.members), member =>
    member.file(`${dataDirectory(state, member)}/member/snap/db`),
  )
  return Math.max(...files.map(file => file?.size ?? 0))
}

/** The inventory lowers the quota too far. Keeping or raising it is always allowed, also on a full cluster. */
export const quotaTooSmall = async (state: ClusterState): Promise<Problem | undefined> => {
  const configured = state.etcd.config[KEY]
  const wanted = limitOf(configured)
  const lowered = state.members.filter(member => wanted < currentQuota(member))
  if (!lowered.length) return
  const size = await largestDatabase(state)
  if (size < MAX_USAGE * wanted) return
  const current = Math.max(...lowered.map(currentQuota))
  const which = Number(configured) ? 'new' : 'default'
  return refused(`The ${which} quota of ${bytes(wanted)} is too small for the database of ${bytes(size)}`, {
    because: `etcd refuses all writes at the quota (NOSPACE). The database must use less than ${100 * MAX_USAGE} % of a lower quota`,
    state: `the quota on ${names(lowered)} is unchanged`,
    next: `set ${KEY}: ${Number.isFinite(current) ? current : -1} under etcd.config, then run the same command again`,
  })
}

/** A new member starts with the inventory's quota. Raising it therefore also helps while a member is lost. */
export const tooFullToJoin = async (state: ClusterState): Promise<Problem | undefined> => {
  const quota = limitOf(state.etcd.config[KEY])
  const size = await largestDatabase(state)
  if (size < MAX_USAGE * quota) return
  return refused(`The database is too full to add a member: ${bytes(size)} of ${bytes(quota)}`, {
    because: 'the copy on a new member can be larger. One member over its quota stops all writes (NOSPACE)',
    state: 'nothing was changed',
    next: `set ${KEY}: ${Math.ceil(1.5 * size)} under etcd.config, then run the same command again`,
  })
}

/** Whether a defragmentation frees enough space to be worth its pause. All sizes are in bytes. */
export const isFragmented = ({
  size,
  used,
  quota,
}: {
  size: number
  used: number
  quota: number
}): boolean => {
  const free = size - used
  return (size > 0.8 * quota && free > 0.2 * size) || (free > 200_000_000 && free > 0.5 * size)
}
