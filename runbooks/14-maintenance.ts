import { compact, defragment, disarm, hasRoomForCopy, sizes, takesPart } from '../lib/etcd/maintenance.ts'
import { isWhole } from '../lib/etcd/ownership.ts'
import { corruptAlarm } from '../lib/etcd/writes.ts'
import { steered } from '../lib/network/haproxy.ts'
import { check, runbook, step, tell } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'Maintenance',
  about: `
A database never gets smaller by itself: what was deleted leaves room inside the file, which only defragmenting gives back
to the disk. A member serves nobody while it does that, so it is one member at a time, the leader last after handing over;
load balancers send its clients to the others meanwhile. It is done only where it is worth it: close to the quota with a
fifth of the file free, or where half of it and more than 200 MB are free.

A cluster that has run full (alarm NOSPACE) takes no writes any more. The same command is the way out: it compacts old
revisions, defragments, and disarms the alarm once there is room. If all of it is in use, it says what to do.

Nothing happens while a member is down, joining or catching up.`,
  wholeCluster: true,
  takes: ['allow-downtime'],
  examples: [
    'zx runbooks/14-maintenance.ts',
    'zx runbooks/14-maintenance.ts --dry-run   # who would be next, and who last',
  ],
  next: ['zx runbooks/status.ts'],
  steps: ({ cluster, members, loadBalancers, options }) => [
    check('Check that no restore is under way', [cluster], isWhole),
    check('Check that there is no CORRUPT alarm', [cluster], () =>
      corruptAlarm(cluster, 'Not starting maintenance'),
    ),
    check('Check that every member takes part, and has room for a copy', members, takesPart, hasRoomForCopy),
    step('Compact old revisions, if the cluster has run full', () => compact(cluster), members),
    step(
      'Give free space back, one member at a time',
      () => defragment(cluster, options, steered(loadBalancers)),
      members,
    ),
    step('Let clients write again, if they could not', () => disarm(cluster), members),
    tell('Show how large the databases are', () => sizes(members), members),
  ],
})
