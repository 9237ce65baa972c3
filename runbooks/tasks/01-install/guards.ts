import type { Exception } from '../../etcd/launcher/exceptions.ts'
import { beforeOtherRepairs, PREPARES_RESTORE, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'

/** The guards that 01-install leaves out. */
export const EXCEPTIONS: Exception<never>[] = [
  PREPARES_RESTORE,
  beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
]
