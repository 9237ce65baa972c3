import { type Host, hostsWhere, onAll, reachable } from '../../../../lib/steps/host.ts'
import { listed, names } from '../../../../lib/util/text.ts'
import { type ClusterState, isInFormedCluster } from '../../cluster/state.ts'
import { type ClosedPorts, closedPorts } from '../../network/closed-ports.ts'
import { hasHaproxy } from '../../network/haproxy.ts'
import { fail, warn } from '../finding.ts'
import type { Finding } from './table.ts'

/**
 * One finding for each host with closed ports. Open connections survive a new firewall rule, so the cluster may still work.
 * A load balancer that no member reaches is urgent, because keepalived can still move the virtual IP there.
 */
export const portFindings = async (state: ClusterState): Promise<Finding[]> => {
  const members = reachable(state.members).filter(member => isInFormedCluster(member) && !member.isFrozen)
  const hosts = [...members, ...(await hostsWhere(reachable(state.loadBalancers), hasHaproxy))]
  const all = (await onAll(members, member => closedPorts(member, hosts))).flat()
  const fails = (from: Host, to: Host) => all.some(one => one.from === from && one.to === to)
  const isCutOff = (host: Host) => members.every(from => from.machine === host.machine || fails(from, host))
  const isReportedAtSource = ({ from, to }: ClosedPorts) =>
    !isCutOff(to) && (isCutOff(from) || (fails(to, from) && hosts.indexOf(from) < hosts.indexOf(to)))
  return hosts.flatMap(host => {
    const closed = all.filter(one => one.to === host && !isReportedAtSource(one))
    if (!closed[0]) return []
    const ports = listed([...new Set(closed.flatMap(one => one.ports))].map(String))
    const message = `${names(closed.map(({ from }) => from))} cannot connect to ${host.name}, port ${ports}`
    const isUrgent = host.role !== 'member' && isCutOff(host)
    const { next } = closed[0]
    return {
      ...(isUrgent ? fail('balancer-unreachable', message, next) : warn('port-closed', message, next)),
      host: host.name,
    }
  })
}
