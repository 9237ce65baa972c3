import type { Exception } from '../../etcd/launcher/exceptions.ts'
import { ALLOWED_BEFORE_RESTORE, beforeOtherRepairs, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'

/** The guards that 05-pki leaves out. */
export const GUARD_EXCEPTIONS: Exception<'fetch' | 'accept-record'>[] = [
  {
    guards: 'all',
    options: ['fetch', 'accept-record'],
    reason: 'It updates `pki/`, and changes no host.',
  },
  { ...ALLOWED_BEFORE_RESTORE, guards: ['split-cluster', 'pending-upgrade'] },
  beforeOtherRepairs(repairsEtcdctl('a certificate', 'certificate', 'provided'), 'pending-upgrade'),
]
