import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import { listed } from '../../../lib/util/text.ts'
import { clientNames, recordedClients, removedWithAccess } from '../../etcd/clients/access.ts'
import { clusterHasAuth, missingAuth } from '../../etcd/clients/users.ts'

/** Whether all.ts includes 13-client-access. The operator sets up the first clients with that runbook. */
export const managesClients = async (cluster: Cluster): Promise<boolean> =>
  (cluster.access ? recordedClients(cluster) : await removedWithAccess(cluster)).length > 0

/** The parts of `access` and `authentication` that all.ts never applies. */
export const accessNotApplied = async (cluster: Cluster): Promise<Problem | undefined> => {
  const clients = clientNames(cluster)
  if (!clients.length) return
  const state = 'all.ts applies the rest of the inventory, but never switches authentication on or off'
  if (!recordedClients(cluster).length)
    return refused(`Client access is not set up for ${listed(clients)}`, {
      state,
      next: ['set it up once. After that, all.ts applies each change:', runbookCommand('13-client-access')],
    })
  const missing = await missingAuth(cluster)
  if (missing) return refused(missing.message, { state, next: missing.details.next })
  if (!cluster.authentication && (await clusterHasAuth(cluster)))
    return refused('Authentication is on, but the inventory has authentication: false', {
      state,
      next: 'remove that line, and run this again. To switch authentication off, see “End a lockout” in docs/clients.md',
    })
}
