import { backupBeforeUpgrade, usableBackup } from '../lib/backup/save.ts'
import { etcdctls, programAndSettings } from '../lib/etcd/member-files.ts'
import { isWhole } from '../lib/etcd/ownership.ts'
import { fitsQuota } from '../lib/etcd/quota.ts'
import { memberGate } from '../lib/etcd/rolling-restart.ts'
import { smokeTest, smokeTestTitle } from '../lib/etcd/start.ts'
import {
  allowOlder,
  goingOn,
  hasNoAlarm,
  isNeeded,
  isNextDoor,
  isReadable,
  keepsPasswords,
  lastQuestion,
  snapshotGate,
  turns,
  writesSnapshot,
} from '../lib/etcd/upgrade.ts'
import { guardsMetrics, watched } from '../lib/network/firewall.ts'
import {
  type Context,
  check,
  ensure,
  type Runbook,
  roll,
  runbook,
  step,
  tell,
  verify,
} from '../lib/run/runbook.ts'
import install from './01-install.ts'
import haproxy from './07-haproxy.ts'
import backup from './08-backup.ts'

/** Left out while one member runs the new version alone: load balancers may then ask what only the new one answers. */
const unlessAlone = (book: Runbook): Runbook => ({
  ...book,
  steps: context => (context.options.own.has('canary') ? [] : book.steps(context)),
})

/** Whether the way is free. */
const first = ({ cluster, members, options }: Context) => [
  check('Check that no restore is under way', [cluster], isWhole),
  // In the place of the check of that name in 01, which takes another patch alone.
  check('Check that the members may take this version', [cluster], isNextDoor(options.own.has('back'))),
  check('Check that every member takes part, and its data can be read', members, isNeeded, isReadable),
  check('Check that no alarm is raised', [cluster], hasNoAlarm),
  check('Check that users keep their passwords', [cluster], keepsPasswords),
  check('Check that the database fits the quota', [cluster], fitsQuota),
  check('Check that a firewall guards the port for metrics', watched(members), guardsMetrics),
]

export default runbook(import.meta, {
  title: 'Upgrade',
  about: `
Brings a running cluster to the next minor version, such as from 3.5 to 3.6, while clients write: set etcd.version in
hosts.yaml and run this. A new patch release needs none of it; all.ts brings it.

First it looks whether the way is free: one minor version at a time, from a patch that leaves the data as the next one
needs it, with every member healthy. What is in the way is told with its cure. Then it takes a snapshot and restores it on
trial. Where members have written no raft snapshot for long, each restarts once on the version it runs and writes one, since
the next version would stumble over what was never brought up to date. Then one follower gets the new version, the other
followers, and the leader last after handing over.

Every run that changes a version takes a new snapshot. Scheduled backups never replace it.

With --canary it stops after the first follower, so that you can watch it for a day. Until the last member has followed,
going back is free: set etcd.version to what it was, and run this with --back. After that there is no way from 3.5 to 3.4.
From 3.6 on the same command takes a whole cluster back: etcd first goes over to writing what the older version reads.`,
  wholeCluster: true,
  takes: ['allow-downtime'],
  options: {
    canary: 'bring the new version to one follower alone; the same command without it goes on',
    back: 'go back to the older minor version that etcd.version has by now',
  },
  examples: [
    'zx runbooks/10-upgrade.ts --dry-run',
    'zx runbooks/10-upgrade.ts --canary',
    'zx runbooks/10-upgrade.ts',
    'zx runbooks/10-upgrade.ts --back    # with the older version in hosts.yaml',
  ],
  next: ['zx runbooks/status.ts'],
  chain: own => [{ ...own, steps: first }, install, backup, own, unlessAlone(haproxy)],
  steps: ({ cluster, members, options }) => {
    const gate = { ...memberGate(cluster, options), verb: 'Upgrade' }
    // Once the last one has joined, the cluster writes what the older version can't read: so nothing is put back for a link.
    const lastGate = { ...gate, unavailable: undefined, question: lastQuestion }
    // The canary of a single-member cluster is also its last member.
    const followerGate = members.length > 1 ? gate : { ...gate, question: lastQuestion }
    const isDue = () => Object.values(turns(cluster, options.own.has('canary'))).flat().length > 0
    const isTurn = (whose: 'followers' | 'last') => (host: (typeof members)[number]) =>
      turns(cluster, options.own.has('canary'))[whose].includes(host) ? programAndSettings(host) : []
    return [
      step('Take a snapshot and restore it on trial', backupBeforeUpgrade(members, isDue), members),
      ...(options.own.has('back')
        ? [
            step('Go over to writing what the older version reads', () => allowOlder(cluster), members),
            roll(
              'Take the members back',
              members,
              host => [...isTurn('followers')(host), ...isTurn('last')(host)],
              gate,
            ),
            step(
              'Replace a backup that the older version could not start from',
              () => usableBackup(members),
              members,
            ),
          ]
        : [
            roll(
              'Have members write a raft snapshot first, on the version they run',
              members,
              writesSnapshot,
              snapshotGate(gate),
            ),
            roll('Upgrade followers', members, isTurn('followers'), followerGate),
            roll('Upgrade the last member (simple rollback ends here)', members, isTurn('last'), lastGate),
          ]),
      ensure('Bring etcdctls to the same version', members, host => [etcdctls(host)]),
      verify(smokeTestTitle(members), () => smokeTest(cluster), members),
      tell('Say how it goes on', () => goingOn(cluster)),
    ]
  },
})
