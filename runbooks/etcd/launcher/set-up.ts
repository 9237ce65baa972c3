import { type Cluster, type Host, reachable } from '../../../lib/steps/host.ts'
import { backupTimer, wrapperFile } from '../inventory/paths.ts'

const isActive = async (host: Host, unit: string) => (await host.unit(unit)).ActiveState === 'active'

/** Whether the reachable hosts have the results of 04-cluster, 06-tls, 07-haproxy and 08-backup. */
export const isSetUp = async (cluster: Cluster): Promise<boolean> => {
  const results = await Promise.all([
    ...reachable(cluster.members).flatMap(member => [
      isActive(member, 'etcd.service'),
      member.file(wrapperFile(cluster)),
      isActive(member, backupTimer),
    ]),
    ...reachable(cluster.loadBalancers).map(host => isActive(host, 'haproxy.service')),
  ])
  return results.every(Boolean)
}
