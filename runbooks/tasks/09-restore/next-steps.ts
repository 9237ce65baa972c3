import { listOption, notice, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { listed } from '../../../lib/util/text.ts'
import { clientFolders, usesGateway } from '../../etcd/clients/access.ts'
import { missingAuth } from '../../etcd/clients/users.ts'
import { mustStayOff } from '../../etcd/health/left-out.ts'
import { mustApplyAccess } from './access.ts'
import type { RestoreRun } from './options.ts'
import { mayBeDrill, patroniUse, restartPatroni } from './patroni.ts'

/** The last lines of a whole restore. With Patroni, they have only the urgent steps, and fit on 80 × 24. */
export async function showNextSteps(run: RestoreRun, members: Host[], hadPatroni: boolean) {
  const { cluster, options, report, suggest } = run
  const absent = options.own.list('without')
  const limit = absent.length > 0 && listOption('--limit', members)
  const use = hadPatroni ? 'yes' : await patroniUse(cluster)
  // A run that fails after this point prints no `Next:`.
  await report(
    use === 'yes' && warning('Patroni needs a restart: see “Restore under Patroni” in docs/restore.md'),
    missingAuth(cluster),
    clientsToRestart(cluster),
  )
  suggest([
    mayBeDrill(run) &&
      'In a drill, ignore all advice, and continue with step 4 of “Run a restore drill” in docs/restic.md. Otherwise:',
    absent.length > 0 && mustStayOff(absent),
    (await mustApplyAccess(cluster)) && [
      use === 'yes' && 'After the steps for Patroni below, run:',
      runbookCommand('13-client-access', limit),
    ],
    // The load balancers and the backups do not know new machines yet.
    options.own.has('set-up') && !absent.length && cluster.restoredPhase !== 'plain' && runbookCommand('all'),
    use !== 'yes' && [runbookCommand('status'), runbookCommand('08-backup', '--now', limit)],
    use !== 'no' && (await restartPatroni(members[0]!, use, options.own.has('set-up'))),
  ])
}

/** etcd does not answer a request with a token from before the restore. Patroni has its own steps. */
function clientsToRestart(cluster: Cluster) {
  const withPassword = clientFolders(cluster)
    .filter(({ access, program }) => cluster.authentication && usesGateway(access) && program !== 'patroni')
    .map(({ user }) => user)
  return [
    withPassword.length > 0 &&
      warning(`A client with a password hangs until it logs in again. Restart: ${listed(withPassword)}`),
    notice('Restart each client with a cache or a watch. It may still have keys from before the restore'),
  ]
}
