import type { Exception } from '../../etcd/launcher/exceptions.ts'
import { ALLOWED_BEFORE_RESTORE, beforeOtherRepairs, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'

/** The guards that 01-install leaves out. */
export const GUARD_EXCEPTIONS: Exception<never>[] = [
  ALLOWED_BEFORE_RESTORE,
  beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
]
