import { failed, notice, Problem, refused, stopIf, unlessInterrupted } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew } from '../../../lib/util/text.ts'
import clientAccess from '../../13-client-access.ts'
import { clientNames, recordedClients } from '../../etcd/clients/access.ts'
import { clusterHasAuth, missingAuth, wantsAuth } from '../../etcd/clients/users.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { expiringClients } from '../../etcd/health/status/clients.ts'
import { unownedCredentials } from '../../etcd/health/unowned-credentials.ts'
import { ofFormerMembers, revokeFormerMembers } from '../../etcd/service/revoke.ts'

/** Also finishes a revocation. A client that cannot get its certificate fails the run at its end, after the copy of pki/. */
export async function applyAccess(run: Run) {
  const { cluster, options, include, report } = run
  const isUnfinished = ({ kind }: Problem) => kind === 'removed-client' || kind === 'open-watches'
  if (!cluster.access && !(await unownedCredentials(cluster)).some(isUnfinished)) return
  const clients = clientNames(cluster)
  if (options.dryRun && !serving(await inspect(cluster)).length && !recordedClients(cluster).length)
    return report(
      clients.length > 0 && notice(`The run then creates the folders and users of ${listedFew(clients)}`),
    )
  const problem = await run.prepare(clientAccess).then(() => undefined, unlessInterrupted)
  if (!problem) return include(clientAccess)
  const state = 'all.ts applies the rest of the inventory'
  const unprepared = new Problem(problem.exit, problem.message, { ...problem.details, state })
  atVeryEnd(run, () => stopIf(unprepared))
}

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
const REPAIRED = ['removed-client', 'removed-load-balancer', 'ignored-crl', 'open-watches', 'restored-access']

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
  // A client that 13-client-access has left out has its own error.
  if (hasChanged() || cluster.runState.leftUndone?.length) return
  const state = 'the hosts match the inventory'
  await check(
    'Check that no client certificate expires soon',
    Array.from(expiringClients(cluster, new Date()), ({ message, next }) => failed(message, { state, next })),
  )
}

/** all.ts switches authentication on only for a new cluster, and never off. */
export const authNotApplied = async (cluster: Cluster): Promise<Problem | undefined> => {
  const state = 'all.ts applies the rest of the inventory, but does not switch authentication on or off'
  const missing = await missingAuth(cluster)
  if (missing)
    return wantsAuth(cluster) ? refused(missing.message, { state, next: missing.details.next }) : missing
  if (!cluster.authentication && (await clusterHasAuth(cluster)))
    return refused('Authentication is on, but the inventory has authentication: false', {
      state,
      next: 'remove that line, and run this again. To switch authentication off, see “End a lockout” in docs/clients.md',
    })
}
