import { disk } from '../../lib/store/disk.ts'
import { createStore } from '../../lib/store/store.ts'
import type { ClusterSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import type { WithStore } from '../../runbooks/etcd/pki/store.ts'

const store = createStore(
  disk,
  () => undefined,
  () => new Map(),
)

/** Lets the set-up of a test change the PKI directory without a run. */
export const writable = (cluster: ClusterSpec): WithStore => ({ ...cluster, store })
