import { dirname, join } from 'node:path'
import { type Problem, refused } from '../../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../../lib/steps/host.ts'
import { listedFew } from '../../../../../lib/util/text.ts'
import { inspect } from '../../../cluster/state.ts'
import { nodeSpecs, patroniPrefix } from '../../../inventory/cluster.ts'
import { type ClientFolder, clientFolders, describeFolders, removedClients } from '../../access.ts'
import { changedNodes, readRecord } from '../../nodes/record.ts'
import { memberToSearch } from '../../search.ts'
import { placeIn } from '../namespace.ts'
import type { MayLackFolder } from '../program.ts'
import { canDemote, findPatroni, isClientOf, NAMESPACE } from './search.ts'

/** Whether the folder is missing here, or may be missing on a node of the `former` client. */
async function isNotDelivered(
  cluster: Cluster,
  folder: ClientFolder,
  former: string,
  mayLack: MayLackFolder,
) {
  if (!folder.store.exists(folder.path)) return true
  const recorded = (await readRecord(cluster)).filter(({ user, isRetired }) => user === former && !isRetired)
  const shared = nodeSpecs(cluster, folder.access).filter(spec =>
    recorded.some(one => one.address === spec.address),
  )
  return (await Promise.all(shared.map(async spec => mayLack(await cluster.visit(spec), folder)))).includes(
    true,
  )
}

/**
 * A Patroni that gets its own client still has the credentials of the client for the whole namespace.
 * A run ends access before it sets up a new client, so these two changes need two runs.
 */
export async function stillNeeded(
  cluster: Cluster,
  revoked: string[],
  mayLack: MayLackFolder,
): Promise<Problem | undefined> {
  const folders = clientFolders(cluster)
  const scoped = folders.filter(({ access }) => access.scope)
  if (!scoped[0]) return
  const directory = dirname(scoped[0].path)
  const losingAccess = new Set([
    ...revoked,
    ...removedClients(cluster),
    ...(await changedNodes(cluster)).leaving.map(({ user }) => user),
    ...scoped.map(({ user }) => user),
  ])
  for (const user of losingAccess) {
    const { namespace, scope } = placeIn(cluster.store.textOf(join(directory, user, NAMESPACE.file)))
    const others = scoped.filter(one => !scope && one.user !== user && one.access.patroni === namespace)
    const lacking = await Promise.all(others.map(one => isNotDelivered(cluster, one, user, mayLack)))
    const successors = others.filter((_, at) => lacking[at])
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
        because: `not each of its nodes has the folder of ${describeFolders(waiting)} yet, so PostgreSQL would become read-only`,
        next: [
          revoked.includes(user)
            ? `run this without --revoke first. Revoke ${user} after that run.`
            : `list ${user} as it was, keep the new clients, and run this again. Change ${user} after that run.`,
          'To end its access anyway, add --now to 13-client-access.',
        ],
      })
  }
}
