import { type Advice, type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import type { Loss } from '../../../lib/steps/losses.ts'
import type { Settings } from '../config/etcd-yaml.ts'
import { nanoseconds } from '../config/formats.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'

const KEY = 'auto-compaction-retention'

/** etcd compacts only with a retention other than 0, such as `1h` or `1000` (etcd docs, "Maintenance"). */
export const compacts = (settings: Settings): boolean => /[1-9]/.test(String(settings[KEY]))

const isByRevision = (settings: Settings) => settings['auto-compaction-mode'] === 'revision'

/** In revisions, or in nanoseconds. A period without a unit is in hours. */
const retentionOf = (settings: Settings): number => {
  const value = String(settings[KEY])
  return isByRevision(settings) ? Number(value) : (nanoseconds(value) ?? Number(value) * 3600e9)
}

/** Whether both compact in the same mode, and `wanted` keeps less history. */
export const keepsLessHistory = (now: Settings, wanted: Settings): boolean =>
  [now, wanted].every(compacts) &&
  isByRevision(now) === isByRevision(wanted) &&
  retentionOf(wanted) < retentionOf(now)

/** `the old values of all keys, except those of the last 1h` */
export const discardedHistory = (wanted: Settings): string => {
  const value = asWord(wanted[KEY])
  const kept = isByRevision(wanted) ? `${value} revisions` : value.replace(/^\d+$/, '$&h')
  return `the old values of all keys, except those of the last ${kept}`
}

/** The history that a member has with the settings `now`, and that `wanted` may discard. */
export const lostHistory = (now: Settings, wanted: Settings): Loss => {
  const isKept = compacts(now) && isByRevision(now) === isByRevision(wanted) && !keepsLessHistory(now, wanted)
  return {
    effect: 'compaction will discard',
    items: compacts(wanted) && !isKept ? [discardedHistory(wanted)] : [],
    instead: `the current values stay. If a client needs more history, set a higher ${KEY} under etcd.config`,
  }
}

/** Advice for a database that grows. False unless the inventory turns compaction off, as it does for an adopted Kubernetes. */
export const turnOnCompaction = ({ etcd }: Pick<ClusterSpec, 'etcd'>): Advice =>
  KEY in etcd.config &&
  !compacts(etcd.config) && [
    `compaction is off. Unless a client compacts, as kube-apiserver does, remove ${KEY} from etcd.config. The first compaction comes one hour after this command:`,
    runbookCommand('04-cluster'),
  ]

/** For the adoption of a cluster that Kubernetes does not compact. */
export const neverCompacts = (cluster: Pick<ClusterSpec, 'etcd'>): Problem | undefined =>
  turnOnCompaction(cluster)
    ? warning('Compaction is off, so old revisions fill the database until it refuses writes', {
        next: `remove ${KEY} from etcd.config, unless a client needs all old revisions`,
      })
    : undefined
