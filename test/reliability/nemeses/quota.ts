import { mustRun } from '../run.ts'
import { putMegabytes, shell, type Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

/** Fills the database until etcd refuses writes. */
const fillQuota = async (testbed: Testbed): Promise<void> => {
  if ((await putMegabytes(testbed, 40)) === 40) throw new Error('the quota was never reached')
}

/** N15: the database is over its space quota. */
export const quota: Nemesis[] = [
  {
    id: 'N15',
    title: 'The database reaches its quota, and etcd raises NOSPACE. The advice of status clears it',
    run: { book: 'status' },
    when: 'before',
    prepare: async testbed => {
      testbed.settings('config: { quota-backend-bytes: 20000000 }')
      await mustRun(testbed.lab, '04-cluster')
    },
    inject: fillQuota,
    check: async testbed => {
      await shell(testbed, 'etcd1', '/opt/etcd/bin/etcdctls del --prefix /filler')
      await mustRun(testbed.lab, '14-maintenance')
      await shell(testbed, 'etcd1', '/opt/etcd/bin/etcdctls put /after-the-alarm yes')
    },
    heal: async testbed => {
      testbed.settings()
      await mustRun(testbed.lab, '04-cluster')
    },
    exits: [1],
    says: [/zx runbooks\/14-maintenance\.ts/],
    // Writes fail until the alarm is cleared.
    gapMs: 180_000,
  },
]
