import { type Advice, type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Settings } from '../config/etcd-yaml.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'

const KEY = 'auto-compaction-retention'

/** etcd compacts only with a retention other than 0, such as `1h` or `1000` (etcd docs, "Maintenance"). */
export const compacts = (settings: Settings): boolean => /[1-9]/.test(String(settings[KEY]))

/** Advice for a database that grows. False unless the inventory turns compaction off, as it can after an adoption. */
export const turnOnCompaction = ({ etcd }: Pick<ClusterSpec, 'etcd'>): Advice =>
  KEY in etcd.config &&
  !compacts(etcd.config) && [
    `compaction is off. Unless a client compacts, as kube-apiserver does, remove ${KEY} from etcd.config. The first compaction comes one hour after this command:`,
    runbookCommand('04-cluster'),
  ]

/** For 17-adopt, which keeps this setting. */
export const neverCompacts = (cluster: Pick<ClusterSpec, 'etcd'>): Problem | undefined =>
  turnOnCompaction(cluster)
    ? warning('Compaction is off, so old revisions fill the database until it refuses writes', {
        next: `remove ${KEY} from etcd.config, unless a client needs all old revisions, or compacts as kube-apiserver does`,
      })
    : undefined
