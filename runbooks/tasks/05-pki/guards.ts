import type { Exception } from '../../etcd/launcher/exceptions.ts'
import {
  beforeOtherRepairs,
  GUARDS_SKIPPED_WITHOUT_QUORUM,
  repairsEtcdctl,
} from '../../etcd/launcher/exceptions.ts'

/** The guards that 05-pki leaves out. */
export const SKIPPED_GUARDS: Exception<'fetch' | 'accept-record'>[] = [
  {
    guards: 'all',
    options: ['fetch', 'accept-record'],
    reason: 'It updates `pki/`, and changes no host.',
  },
  { ...GUARDS_SKIPPED_WITHOUT_QUORUM, guards: ['split-cluster', 'pending-upgrade'] },
  beforeOtherRepairs(repairsEtcdctl('a certificate', 'certificate', 'provided'), 'pending-upgrade'),
]
