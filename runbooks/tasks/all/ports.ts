import { stopIf } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { newPorts, oldPort, pendingPort } from '../../etcd/cluster/pending-ports.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'

/** A new etcd.clientPort cuts off clients. @throws Problem exit 5 without --allow-downtime */
export async function confirmNewClientPort({ cluster, options, agree }: Run) {
  const members = serving(await inspect(cluster))
  if (!newPorts(members).includes('client')) return
  await stopIf(!options.allowDowntime && pendingPort(members, ['client']))
  const outage = cluster.loadBalancers.length ? ' Clients of HAProxy get no answer until its reload.' : ''
  await agree(
    `Clients that use port ${oldPort(members[0]!, 'client')} of a member must change to ${cluster.etcd.clientPort}.${outage} Change etcd.clientPort?`,
  )
}
