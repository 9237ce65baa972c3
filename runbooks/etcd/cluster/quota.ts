import { type Problem, type Problems, refused } from '../../../lib/errors/problem.ts'
import { type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { bytes, names } from '../../../lib/util/text.ts'
import { quotaLimit, wantedSettings } from '../config/etcd-yaml.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { dataDirectory } from '../inventory/paths.ts'
import type { MemberStatus } from './member-status.ts'
import type { ClusterState, Member } from './state.ts'

const KEY = 'quota-backend-bytes'
/** A quota must leave room for the writes that arrive during a rolling restart or a join. */
const MAX_USAGE = 0.9

/** The quota in these settings, in bytes. It can be infinite. */
export const quotaIn = (settings: Record<string, unknown> = {}): number => quotaLimit(settings[KEY])

/** The quota that a member gets with its next settings. */
export const inventoryQuota = (cluster: ClusterSpec): number =>
  quotaIn(wantedSettings({ cluster, member: cluster.members[0]!, phase: 'plain' }))

/** A quota as etcd's settings write it. Events also use this form, because JSON has no infinity. */
export const quotaValue = (quota: number): number => (Number.isFinite(quota) ? quota : -1)

/** Whether a database leaves room for writes. Both values are in bytes. */
export const fitsQuota = (size: number, quota: number): boolean => size < MAX_USAGE * quota

/** Advice with the inventory line that lets a database of `size` bytes grow by half. */
export const raiseQuota = (size: number): string =>
  `set ${KEY}: ${Math.ceil((1.5 * size) / 1e8) * 1e8} under etcd.config`

/** Refuses work that starts members with too small a quota. The work itself must apply the inventory's quota. */
export const overQuota = (message: string, size: number, quota: number): Problem | undefined => {
  if (fitsQuota(size, quota)) return
  return refused(`${message}: ${bytes(size)} of ${bytes(quota)}`, {
    because: `one member at its quota stops all writes (NOSPACE). The database must use less than ${100 * MAX_USAGE} %`,
    next: `${raiseQuota(size)}, then run the same command again`,
  })
}

/** The quota that a member runs with, or would start with. It can be infinite. */
export const quotaOf = ({ status, unmanaged, settings }: Member): number =>
  status?.quota ?? quotaIn(unmanaged?.settings ?? settings)

/** Like `quotaOf`, but 0 for a host without etcd and without settings. */
export const currentQuota = (member: Member): number =>
  member.status || member.unmanaged || member.settings ? quotaOf(member) : 0

/** Bytes, or 0 on a member without data. */
export const databaseFileSize = async (host: Host): Promise<number> =>
  (await host.file(`${dataDirectory(host.cluster, host)}/member/snap/db`))?.size ?? 0

/** etcd preallocates its file, so the file size is used only if no member reports a size. */
export const largestDatabase = async (state: ClusterState): Promise<number> => {
  const reported = Math.max(...state.members.map(({ status }) => status?.size || 0))
  return reported || Math.max(0, ...(await onAll(reachable(state.members), databaseFileSize)))
}

/** The status of a running member whose quota leaves no room for writes. */
export const fullDatabase = ({ members }: Pick<ClusterState, 'members'>): Member['status'] =>
  members.find(({ status }) => status && !fitsQuota(status.size, status.quota))?.status

/** The inventory lowers the quota too far. Keeping or raising it is always allowed, also on a full cluster. */
export const quotaTooSmall = (state: ClusterState): Problems => {
  const lowered = state.members.filter(member => inventoryQuota(state) < currentQuota(member))
  return lowered.length > 0 && tooLargeFor(state, lowered)
}

const tooLargeFor = async (state: ClusterState, lowered: Member[]) => {
  const configured = state.etcd.config[KEY]
  const wanted = inventoryQuota(state)
  const size = await largestDatabase(state)
  if (fitsQuota(size, wanted)) return
  const current = Math.max(...lowered.map(currentQuota))
  const which = Number(configured) ? 'new' : 'default'
  return refused(`The ${which} quota of ${bytes(wanted)} is too small for the database of ${bytes(size)}`, {
    because: `etcd refuses all writes at the quota (NOSPACE). The database must use less than ${100 * MAX_USAGE} % of a lower quota`,
    state: `the quota on ${names(lowered)} is unchanged`,
    next: `set ${KEY}: ${quotaValue(current)} under etcd.config, then run the same command again`,
  })
}

/** Whether a defragmentation frees enough space to be worth its pause. All sizes are in bytes. */
export const isFragmented = ({
  size,
  used,
  quota,
}: Pick<MemberStatus, 'size' | 'used' | 'quota'>): boolean => {
  const free = size - used
  return (size > 0.8 * quota && free > 0.2 * size) || (free > 200_000_000 && free > 0.5 * size)
}
