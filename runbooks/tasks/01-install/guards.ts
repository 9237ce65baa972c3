import { reachable } from '../../../lib/steps/host.ts'
import { hasDebianPackage } from '../../etcd/install/debian-package.ts'
import { beforeOtherRepairs, MAY_PREPARE_A_RESTORE, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'
import type { Safety } from '../../etcd/launcher/runbook.ts'
import { removalOfOldLinks } from './links.ts'

export const guards: Safety<never> = {
  exceptions: [
    MAY_PREPARE_A_RESTORE,
    beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
  ],
  prefetch: ({ members }) =>
    Promise.allSettled(
      reachable(members).flatMap(member => [removalOfOldLinks(member), hasDebianPackage(member)]),
    ),
}
