import { binary } from '../../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import type { More } from '../../../simulation/simulation.ts'
import { restorable } from './restorable.ts'

export const KEYS = ['--keys', '/a/']
const COMMANDS = [
  'require_trailer',
  'record_scratch_revision',
  'compare_keys',
  'read_history',
  'for_each_batch',
  binary(cluster(), 'etcdutl'),
]

/** A cluster with backups of revisions 3, 4 (empty), 5 and 5. `found` has the length of each list of keys, and their `bytes`. */
export const comparing = (found: Record<string, number | string>, functions: More['functions'] = {}) => {
  const w = restorable(3, undefined, {
    functions: { ...Object.fromEntries(COMMANDS.map(name => [name, () => {}])), ...functions },
    query: (_, query) => {
      const [, list] = /\.scratch\/([\w-]+)/.exec(query) ?? []
      return list && String(found[list] ?? 0)
    },
  })
  for (const [minute, revision] of [3, 4, 5, 5].entries())
    w.addBackup('etcd2', snapshotOf(minute, { clusterId: '1', revision, keys: revision === 4 ? 0 : 9 }))
  return w
}
