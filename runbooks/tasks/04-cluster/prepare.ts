import { notice, Problem, stopIf } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import preflight, { lacksNamesOrFirewall } from '../../00-preflight.ts'
import pki from '../../05-pki.ts'
import { reapplyAccess } from '../../13-client-access.ts'
import { recordedClients } from '../../etcd/clients/access.ts'
import { wantsAuth } from '../../etcd/clients/users.ts'
import { inspect, inspectMembers } from '../../etcd/cluster/state.ts'
import { lostData } from '../../etcd/health/recovery.ts'
import { discoveryCertificates } from '../../etcd/service/discovery.ts'
import { missingCertificates } from '../../etcd/service/prerequisites.ts'
import { checkMembers, checkSettings } from './checks.ts'
import { wouldBootstrap } from './guards.ts'
import { announceDependentUnits } from './start.ts'

// Step by step, 04 comes before 05, and 00 is optional. But both must come before the first start.

/** Also unlocks the keys that 05-pki will need, before the first change. */
export async function checkNewCluster(run: Run<'plaintext' | 'new-cluster' | 'restart'>) {
  await checkMembers(run)
  if (run.options.own.has('restart')) await stopIf(wouldBootstrap(run, '--restart'))
  if (await lacksCertificates(run)) await run.prepare(pki)
}

/** The checks of 00-preflight leave no trace on the hosts, so they can run a second time here. */
export async function runPreflight(run: Run<'plaintext'>) {
  if (run.hasIncluded(preflight)) return
  if (!(await lacksCertificates(run)) && !(await hostsWhere(run.hosts, lacksNamesOrFirewall)).length) return
  await run.report(notice('The cluster is new, so 00-preflight runs first.'))
  await run.include(preflight)
}

export async function lacksCertificates({ members, options, hasIncluded }: Run<'plaintext'>) {
  if (options.own.has('plaintext') || hasIncluded(pki)) return false
  return Boolean(await missingCertificates(await inspectMembers(members)))
}

export const installDiscoveryCertificates = ({ members, ensure }: Run) =>
  ensure('Install the certificates for the discovery service', members, discoveryCertificates)

/** With --new-cluster, an empty cluster can replace a cluster that lost all its data. */
export async function confirmIfDataWasLost(run: Run<'plaintext' | 'new-cluster'>) {
  const loss = run.options.own.has('new-cluster') && (await lostData(await inspect(run.cluster)))
  if (!loss) return
  await announceDependentUnits(run, run.members, 'Nothing is left')
  await run.agreeByName(`${[loss.message, loss.details.because].filter(Boolean).join(': ')}.
The new cluster has no keys, and its backups will replace the old backups on the members.${wantsAuth(run.cluster) ? '\nIt gets the users of the inventory, and authentication is switched on.' : ''}`)
  await checkMembers(run)
  await checkSettings(run)
}

/** A cluster that replaces a lost one has clients, but no users. The rest of the run does not depend on them. */
export async function applyAccessAgain(run: Run<'new-cluster'>) {
  const { cluster, options } = run
  // An interrupted bootstrap also resumes without the option.
  const isReplacement = options.own.has('new-cluster') || recordedClients(cluster).length > 0
  if (!isReplacement || !wantsAuth(cluster)) return
  if (options.dryRun)
    return run.report(
      notice('The run then applies access from the inventory: users, rights and authentication'),
    )
  const problem = await reapplyAccess(run)
  if (!problem) return
  const state = 'the new cluster serves, but every certificate may have full access'
  const fail = () => stopIf(new Problem(problem.exit, problem.message, { ...problem.details, state }))
  // The second call puts this behind all other last steps.
  run.atEnd(() => run.atEnd(fail))
}
