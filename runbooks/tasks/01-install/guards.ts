import { beforeOtherRepairs, MAY_PREPARE_A_RESTORE, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'
import type { Safety } from '../../etcd/launcher/runbook.ts'

export const guards: Safety<never> = {
  exceptions: [
    MAY_PREPARE_A_RESTORE,
    beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
  ],
}
