import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { backupTimer, wrapperFile } from '../inventory/paths.ts'
import type { Traits } from '../inventory/traits.ts'

const isActive = async (host: Host, unit: string) => (await host.unit(unit)).ActiveState === 'active'

/**
 * Whether the setup has no work left after this runbook. One member with the results of 06-tls and 08-backup is
 * enough, because a new machine needs 11-members. Before 04-cluster, the setup still leads to the start of a stopped member.
 */
export const isSetUp = async (cluster: Cluster, { leadsSetUp }: Traits): Promise<boolean> => {
  const members = reachable(cluster.members)
  const { running, withWrapper, withBackups, withoutHaproxy } = await gather({
    running: hostsWhere(members, member => isActive(member, 'etcd.service')),
    withWrapper: hostsWhere(members, member => member.file(wrapperFile(cluster))),
    withBackups: hostsWhere(members, member => isActive(member, backupTimer)),
    withoutHaproxy: hostsWhere(
      reachable(cluster.loadBalancers),
      async host => !(await isActive(host, 'haproxy.service')),
    ),
  })
  if (leadsSetUp === 'before-start' && running.length < members.length) return false
  return withWrapper.length > 0 && withBackups.length > 0 && !withoutHaproxy.length
}
