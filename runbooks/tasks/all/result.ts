import { notice, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { clientNames } from '../../etcd/clients/access.ts'
import { endpointsOf } from '../../etcd/clients/configuration.ts'
import { missingAuth } from '../../etcd/clients/users.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { refusesWrites } from '../../etcd/cluster/writes.ts'
import { memberTable } from '../../etcd/health/status/rows.ts'
import { updateTargets } from '../../etcd/network/scrape-targets.ts'
import { reminderToBackUpPki } from '../../etcd/pki/ca-lifecycle.ts'
import { authNotApplied, checkClientCertificates, checkOwners } from './access.ts'
import type { Before } from './refusals.ts'

/** Checks the cluster, prints its members, and updates the targets for Prometheus. */
export async function checkResult(run: Run, before: Before) {
  const { cluster, options, check, report, summary } = run
  const hadTls = before === 'with-tls'
  await check('Check that the cluster accepts writes', refusesWrites(await inspect(cluster)))
  await report(before === 'new' && !options.dryRun && firstSteps(cluster), !hadTls && missingAuth(cluster))
  await summary(() => memberTable(cluster))
  // 13-client-access cannot run before TLS is on. This check comes last, so it does not block the copy of pki/.
  if (hadTls)
    run.atEnd(() => check('Check that authentication matches the inventory', authNotApplied(cluster)))
  await updateTargets(run)
  run.atEnd(checkOwners)
  if (clientNames(cluster).length) run.atEnd(checkClientCertificates)
  run.atEnd(() => run.hasChanged() || run.suggest([]))
}

function firstSteps(cluster: Cluster) {
  const { members, loadBalancers } = endpointsOf(cluster)
  return [
    reminderToBackUpPki(cluster),
    notice(`Clients connect to ${loadBalancers.length ? loadBalancers : members}`, {
      next: !clientNames(cluster).length && [
        'Each client needs a certificate and a user. List the clients under access in the inventory, then run:',
        runbookCommand('all'),
      ],
    }),
  ]
}
