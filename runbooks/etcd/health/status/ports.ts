import { hostsWhere, onAll, reachable } from '../../../../lib/steps/host.ts'
import { listed, names } from '../../../../lib/util/text.ts'
import { type ClusterState, isInFormedCluster } from '../../cluster/state.ts'
import { closedPorts } from '../../network/closed-ports.ts'
import { hasHaproxy } from '../../network/haproxy.ts'
import { fail, warn } from '../finding.ts'
import type { Finding } from './table.ts'

/**
 * One finding for each host with closed ports. Open connections survive a new firewall rule, so the cluster may still work.
 * A load balancer that no member reaches is urgent, because keepalived can still move the virtual IP there.
 */
export const portFindings = async (state: ClusterState): Promise<Finding[]> => {
  const members = reachable(state.members).filter(isInFormedCluster)
  const hosts = [...members, ...(await hostsWhere(reachable(state.loadBalancers), hasHaproxy))]
  const all = (await onAll(members, member => closedPorts(member, hosts))).flat()
  return hosts.flatMap(host => {
    const closed = all.filter(({ to }) => to === host)
    if (!closed[0]) return []
    const ports = listed([...new Set(closed.flatMap(one => one.ports))].map(String))
    const message = `${names(closed.map(({ from }) => from))} cannot connect to ${host.name}, port ${ports}`
    const isCutOff =
      host.role !== 'member' &&
      closed.length === members.filter(({ machine }) => machine !== host.machine).length
    const { next } = closed[0]
    return {
      ...(isCutOff ? fail('balancer-unreachable', message, next) : warn('port-closed', message, next)),
      host: host.name,
    }
  })
}
