import { listOption, notice, Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { listed } from '../../../lib/util/text.ts'
import { clientFolders, hasNodes, usesGateway } from '../../etcd/clients/access.ts'
import { updateClientCredentials } from '../../etcd/clients/credentials.ts'
import { undelivered } from '../../etcd/clients/nodes/deliver.ts'
import { programOf } from '../../etcd/clients/programs/index.ts'
import { existingFolders } from '../../etcd/clients/update-folders.ts'
import { mustStayOff } from '../../etcd/health/left-out.ts'
import type { Clients } from './clients.ts'
import { AFTER_DRILL } from './drill.ts'
import type { RestoreRun } from './options.ts'
import type { RestoreMarker } from './progress.ts'

/**
 * The last lines of a whole restore. With Patroni, they have only the urgent steps, and fit on 80 × 24.
 * @throws the `undone` work, which the restore has not waited for
 */
export async function endRestore(
  run: RestoreRun,
  members: Host[],
  { mayBeDrill }: RestoreMarker,
  clients: Clients,
  undone: (Problem | undefined)[],
) {
  const problems = undone.filter(problem => problem !== undefined)
  if (run.options.dryRun) return mayBeDrill ? run.suggest([]) : updateOtherClients(run)
  const steps = mayBeDrill ? AFTER_DRILL : await stepsForClients(run, members, clients, problems)
  const ofNodes = undelivered(run.cluster)
  const all = [...problems, ...(ofNodes ? [ofNodes] : [])]
  if (!all[0]) return run.suggest(steps)
  throw new Problem(all[0].exit, all.map(({ message }) => message).join('\n'), {
    ...all[0].details,
    state: 'the data is restored, and the cluster serves. Do not repeat the restore',
    next: [
      ...run.cluster.reminders.values(),
      steps,
      ofNodes && ['When the nodes are repaired, deliver their files:', runbookCommand('13-client-access')],
    ],
  })
}

/** A client keeps its token and its cache from before the restore, so each unit restarts. Some programs have their own order. */
const updateOtherClients = (run: RestoreRun) =>
  updateClientCredentials(run, {
    folders: existingFolders(run.cluster).filter(folder => !hasNodes(folder) || !programOf(folder).restore),
    restarted: ({ access }) => access.unit !== undefined,
  })

async function stepsForClients(run: RestoreRun, members: Host[], clients: Clients, problems: Problem[]) {
  const { cluster, options, report } = run
  const absent = options.own.list('without')
  const limit = absent.length > 0 && listOption('--limit', members)
  const { warnings, steps } = await clients.byHand(members[0]!)
  // A run that fails after this point prints no `Next:`.
  await report(warnings, clientsToRestart(cluster))
  await updateOtherClients(run)
  return [
    absent.length > 0 && mustStayOff(absent),
    problems.map(({ details }) => details.next),
    // The load balancers and the backups do not know new machines yet.
    options.own.has('set-up') &&
      !absent.length &&
      cluster.runState.restoredPhase !== 'plain' &&
      runbookCommand('all'),
    !warnings.length && [runbookCommand('status'), runbookCommand('08-backup', '--now', limit)],
    steps,
  ]
}

/** etcd does not answer a request with a token from before the restore. */
function clientsToRestart(cluster: Cluster) {
  const withPassword = clientFolders(cluster)
    .filter(
      one => cluster.authentication && usesGateway(one.access) && !one.access.unit && !programOf(one).restore,
    )
    .map(({ user }) => user)
  return [
    withPassword.length > 0 &&
      warning(`A client with a password hangs until it logs in again. Restart: ${listed(withPassword)}`),
    notice(
      'Restart each client with a cache or a watch, except Kubernetes. It may still have keys from before the restore',
    ),
  ]
}
