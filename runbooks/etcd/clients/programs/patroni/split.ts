import { dirname, join } from 'node:path'
import { type Problem, refused } from '../../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../../lib/steps/host.ts'
import { listedFew } from '../../../../../lib/util/text.ts'
import { inspect } from '../../../cluster/state.ts'
import { patroniPrefix } from '../../../inventory/cluster.ts'
import { clientFolders, describeFolders, removedClients } from '../../access.ts'
import { changedNodes } from '../../nodes/record.ts'
import { memberToSearch } from '../../search.ts'
import { placeIn } from '../namespace.ts'
import { canDemote, findPatroni, isClientOf, NAMESPACE } from './search.ts'

/**
 * A Patroni that gets its own client still has the credentials of the client for the whole namespace.
 * A run ends access before it sets up a new client, so these two changes need two runs.
 */
export async function stillNeeded(cluster: Cluster, revoked: string[]): Promise<Problem | undefined> {
  const folders = clientFolders(cluster)
  const added = folders.filter(({ access, path, store }) => access.scope && !store.exists(path))
  if (!added[0]) return
  const directory = dirname(added[0].path)
  const losingAccess = new Set([
    ...revoked,
    ...removedClients(cluster),
    ...(await changedNodes(cluster)).leaving.map(({ user }) => user),
    ...folders.flatMap(({ user, access }) => (access.scope ? user : [])),
  ])
  for (const user of losingAccess) {
    const { namespace, scope } = placeIn(cluster.store.textOf(join(directory, user, NAMESPACE.file)))
    const successors = added.filter(({ access }) => !scope && access.patroni === namespace)
    if (!successors.length) continue
    const member = await memberToSearch(await inspect(cluster))
    const found = member && (await findPatroni(member))
    const running = found && !found.unread ? found.clusters.filter(canDemote) : undefined
    const waiting = successors.filter(
      ({ access }) => running?.some(({ prefix }) => isClientOf(cluster, access, prefix)) ?? true,
    )
    const prefixes = listedFew(waiting.map(({ access }) => patroniPrefix(access)))
    const needs = running ? 'still needs' : 'may still need'
    if (waiting.length)
      return refused(`Patroni (${prefixes}) ${needs} the access that ${user} would lose`, {
        because: `it does not have the folder of ${describeFolders(waiting)} yet, so PostgreSQL would become read-only`,
        next: [
          revoked.includes(user)
            ? `run this without --revoke first. Revoke ${user} after that run.`
            : `list ${user} as it was, keep the new clients, and run this again. Change ${user} after that run.`,
          'To end its access anyway, add --now to 13-client-access.',
        ],
      })
  }
}
