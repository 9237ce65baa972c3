import type { Rule } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import { dataDirectory } from '../inventory/paths.ts'
import { refused } from '../show/problem.ts'
import { bytes } from '../show/text.ts'
import { DEFAULT_QUOTA } from './config.ts'
import { foundOn } from './found.ts'
import { status } from './member.ts'
import { optionsOf } from './member-files.ts'

const KEY = 'quota-backend-bytes'
/** A lower quota must leave room for the writes that arrive during the rolling restart. */
const MAX_USAGE = 0.9

/** etcd reads 0 as the default, and a negative value as no limit. */
const limitOf = (value: unknown): number =>
  Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value) || DEFAULT_QUOTA

/** The quota that a member runs with, or would start with. 0 for a host without settings. */
const currentQuota = (host: Host): number => {
  const options = foundOn(host)?.options ?? optionsOf(host)
  const running = status(host)?.quota
  return running || options ? limitOf(running || options?.[KEY]) : 0
}

/** etcd preallocates its file, so the file size is used only if no member reports a size. */
const largestDatabase = (cluster: LiveCluster): number => {
  const largest = (size: (host: Host) => number | undefined) =>
    Math.max(...cluster.members.map(host => size(host) || 0))
  const onDisk = largest(host => host.file(`${dataDirectory(cluster, host)}/member/snap/db`)?.size)
  return largest(host => status(host)?.size) || onDisk
}

/** Refuses to lower the quota too far. Keeping or raising it is always allowed, also on a full cluster. */
export const fitsQuota: Rule<LiveCluster> = cluster => {
  const configured = cluster.etcd.config[KEY]
  const wanted = limitOf(configured)
  const size = largestDatabase(cluster)
  const lowered = cluster.members.filter(host => wanted < currentQuota(host))
  if (!lowered.length || size < MAX_USAGE * wanted) return
  const current = Math.max(...lowered.map(currentQuota))
  const which = Number(configured) ? 'new' : 'default'
  return refused(`The ${which} quota of ${bytes(wanted)} is too small for the database of ${bytes(size)}`, {
    because: `etcd refuses all writes at the quota (NOSPACE). The database must use less than ${100 * MAX_USAGE} % of a lower quota`,
    state: `the quota on ${names(lowered)} is unchanged`,
    next: `set ${KEY}: ${Number.isFinite(current) ? current : -1} under etcd.config, then run the same command again`,
  })
}
