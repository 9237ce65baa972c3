import { gather } from '../core/facts.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../core/host.ts'
import type { Run } from '../core/run.ts'
import { haproxySocket } from '../inventory/paths.ts'
import { backends, hasHaproxy } from './haproxy.ts'

/** A load balancer without a client for HAProxy's socket is left out. */
const loadBalancersWhere = ({ loadBalancers }: Cluster, member: string, state: 'UP' | 'DRAIN') =>
  hostsWhere(reachable(loadBalancers), async host => {
    const { isManaged, tool, states } = await gather({
      isManaged: hasHaproxy(host),
      tool: host.output('socket_client'),
      states: backends(host),
    })
    return isManaged && tool && states.get(member) === state
  })

const drain = (host: Host, member: string) => host.change`
  haproxy_command ${haproxySocket} ${`set server etcd/${member} state drain`}
  haproxy_command ${haproxySocket} ${`shutdown sessions server etcd/${member}`}`

const endDrain = (host: Host, member: string) =>
  host.change`haproxy_command ${haproxySocket} ${`set server etcd/${member} state ready`}`

/** HAProxy sends the member's clients to other members while `work` runs. Call it inside a step that changes hosts. */
export const withoutClients = async (
  cluster: Cluster,
  { name }: { name: string },
  work: () => Promise<unknown>,
) => {
  const loadBalancers = await loadBalancersWhere(cluster, name, 'UP')
  try {
    await onAll(loadBalancers, host => drain(host, name))
    await work()
  } finally {
    await onAll(loadBalancers, host => endDrain(host, name))
  }
}

/** Drains a member that is about to leave the cluster. 07-haproxy removes its server line later. */
export const drainForRemoval = async (cluster: Cluster, { name }: { name: string }): Promise<void> => {
  await onAll(await loadBalancersWhere(cluster, name, 'UP'), host => drain(host, name))
}

/** The steps that end the drains of a killed run. */
export const endDrains = async ({ cluster, change }: Run): Promise<void> => {
  for (const { name } of cluster.members) {
    const draining = await loadBalancersWhere(cluster, name, 'DRAIN')
    await change(`Send clients to ${name} again`, draining, host => endDrain(host, name))
  }
}
