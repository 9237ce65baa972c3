import { listOption, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { missingAuth } from '../../etcd/clients/users.ts'
import { mustStayOff } from '../../etcd/health/left-out.ts'
import { mustApplyAccess } from './access.ts'
import type { RestoreRun } from './options.ts'
import { patroniUse, restartPatroni } from './patroni.ts'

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
  )
  suggest([
    absent.length > 0 && mustStayOff(absent),
    (await mustApplyAccess(cluster)) && [
      use === 'yes' && 'After the steps for Patroni below, run:',
      runbookCommand('13-client-access', limit),
    ],
    use !== 'yes' && [runbookCommand('status'), runbookCommand('08-backup', '--now', limit)],
    use !== 'no' && (await restartPatroni(members[0]!, use)),
  ])
}
