import type { Exception } from '../../etcd/launcher/exceptions.ts'

/** The guards that 01-install leaves out. */
export const EXCEPTIONS: Exception<never>[] = [
      PREPARES_RESTORE,
      beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
    ]
