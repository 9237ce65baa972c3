import { notice, stopIf } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import preflight, { lacksNamesOrFirewall } from '../../00-preflight.ts'
import pki from '../../05-pki.ts'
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
The new cluster has no keys, and its backups will replace the old backups on the members.`)
  await checkMembers(run)
  await checkSettings(run)
}
