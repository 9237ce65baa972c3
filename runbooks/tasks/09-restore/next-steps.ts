import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { listOption, notice, Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { listed } from '../../../lib/util/text.ts'
import { etcdctls } from '../../06-tls.ts'
import { clientFolders, usesGateway } from '../../etcd/clients/access.ts'
import { missingAuth } from '../../etcd/clients/users.ts'
import { mustStayOff } from '../../etcd/health/left-out.ts'
import { bracket } from '../../etcd/inventory/formats.ts'
import { wrapperFile } from '../../etcd/inventory/paths.ts'
import { mustApplyAccess } from './access.ts'
import type { RestoreRun } from './options.ts'
import { mayBeDrill, patroniUse, restartPatroni } from './patroni.ts'

/** Advice uses etcdctls before all.ts has run. It is missing on a new machine, and outdated at a new address. */
export async function installWrapper({ cluster, ensure, report }: RestoreRun, members: Host[]) {
  const hasWrapper = async ({ text, address }: Host) =>
    (await text(wrapperFile(cluster)))?.includes(`//${bracket(address)}:`)
  try {
    const hosts = await hostsWhere(members, async host => !(await hasWrapper(host)))
    await ensure('Install the etcdctls wrapper', hosts, etcdctls)
  } catch (error) {
    // The restore must finish without it.
    if (!(error instanceof Problem) || error.exit === EXIT.interrupted) throw error
    await report(
      warning('A member may lack etcdctls until the next all.ts', {
        because: error.message,
        next: 'if an advised command fails for that reason, run it on another member',
      }),
    )
  }
}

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
