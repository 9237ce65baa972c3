import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { memberSettings } from '../../04-cluster.ts'
import { haproxyService, haproxySettings } from '../../07-haproxy.ts'
import { newAddress } from '../../etcd/cluster/identity.ts'
import { quotaTooSmall } from '../../etcd/cluster/quota.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import { readDrains } from '../../etcd/network/drain.ts'
import { etcdService, leaderLast } from '../../etcd/service/restart.ts'

/** If all members that HAProxy uses move, HAProxy gets the new addresses before the last old address closes. */
export async function keepLoadBalancersServing(run: Run) {
  const { cluster, members, loadBalancers, rolling } = run
  // HAProxy is verified with a majority of the members.
  if (cluster.members.length < 3) return
  const moving = leaderLast(await hostsWhere(await inspectMembers(members), newAddress))
  const affected = await hostsWhere(loadBalancers, async host => {
    const up = [...(await readDrains(host)).states].filter(([, state]) => state === 'UP')
    return up.length > 0 && up.every(([name]) => moving.some(member => member.name === name))
  })
  if (!affected.length) return
  await rolling(
    'Move all members but one',
    moving.slice(0, -1),
    memberSettings,
    etcdService(run, { refuseIf: quotaTooSmall }),
  )
  await rolling('Give HAProxy the new addresses', affected, haproxySettings, haproxyService)
}
