import { failed, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { clientNames, recordedClients } from '../../etcd/clients/access.ts'
import { clusterHasAuth, missingAuth } from '../../etcd/clients/users.ts'
import { expiringClients } from '../../etcd/health/status/clients.ts'
import { unownedCredentials } from '../../etcd/health/unowned-credentials.ts'
import { ofFormerMembers, revokeFormerMembers } from '../../etcd/service/revoke.ts'

/** Whether all.ts includes 13-client-access. The operator sets up the first clients with that runbook. */
export const managesClients = async (cluster: Cluster): Promise<boolean> =>
  (cluster.access && recordedClients(cluster).length > 0) ||
  (await unownedCredentials(cluster)).some(({ kind }) => kind === 'removed-client' || kind === 'open-watches')

/** A member that has left is for 11-members: its certificates show that its machine must still be stopped. */
export async function revokeReplacedMachines(run: Run) {
  const isListed = (name: string) => run.cluster.members.some(member => member.name === name)
  const former = await ofFormerMembers(run)
  await revokeFormerMembers(
    run,
    former.filter(({ name, isUnconfirmed }) => isUnconfirmed || isListed(name)),
  )
}

/** The kinds of problems that the steps of all.ts repair. A dry run has shown those steps. */
const REPAIRED = [
  'removed-client',
  'removed-load-balancer',
  'ignored-crl',
  'excess-rights',
  'open-watches',
  'restored-access',
]

/** The first credential that all.ts has not revoked, as a refusal. All further problems are warnings. */
export async function checkOwners({ cluster, options, hasChanged, check, report }: Run) {
  const planned = options.dryRun && hasChanged() ? REPAIRED : []
  const problems = (await unownedCredentials(cluster)).filter(({ kind = '' }) => !planned.includes(kind))
  const first = problems.find(({ level }) => level === 'fail')
  await report(problems.filter(problem => problem !== first))
  const state = 'all.ts applies the rest of the inventory'
  await check(
    'Check that every credential has an owner',
    first ? refused(first.message, { ...first.details, state }) : false,
  )
}

/** A run without changes fails, because the warnings of a nightly job that succeeds are not read. */
export async function checkClientCertificates({ cluster, hasChanged, check }: Run) {
  if (hasChanged()) return
  const state = 'the hosts match the inventory'
  await check(
    'Check that no client certificate expires soon',
    Array.from(expiringClients(cluster, new Date()), ({ message, next }) => failed(message, { state, next })),
  )
}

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
