import { paste } from '../../../lib/errors/problem.ts'
import type { ClusterSpec } from './cluster.ts'

/** Options for a command or step that takes longer with more data. `timeout` is in seconds. */
export const dataTimeout = ({ etcd }: Pick<ClusterSpec, 'etcd'>) => ({
  timeout: etcd.dataTimeoutSeconds,
  onTimeout: [
    'to allow more time, set this under `etcd:` in the inventory and run the same command again:',
    paste(`dataTimeoutSeconds: ${2 * etcd.dataTimeoutSeconds}`),
  ],
})

/** The etcdctl flag for a command with `dataTimeout`. It expires later, so the error names the setting. */
export const commandTimeoutFlag = ({ etcd }: Pick<ClusterSpec, 'etcd'>): string =>
  `--command-timeout=${etcd.dataTimeoutSeconds + 60}s`
