import type { Exception } from '../../etcd/launcher/exceptions.ts'
import {
  beforeOtherRepairs,
  GUARDS_SKIPPED_WITHOUT_QUORUM,
  repairsEtcdctl,
} from '../../etcd/launcher/exceptions.ts'

/** The guards that 01-install leaves out. */
export const SKIPPED_GUARDS: Exception<never>[] = [
  GUARDS_SKIPPED_WITHOUT_QUORUM,
  beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
]
