import { notice, stopIf } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import preflight, { lacksNamesOrFirewall } from '../../00-preflight.ts'
import pki from '../../05-pki.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import { discoveryCertificates } from '../../etcd/service/discovery.ts'
import { missingCertificates } from '../../etcd/service/prerequisites.ts'
import { needsBootstrap } from './bootstrap.ts'
import { checkMembers, checkSettings } from './checks.ts'
import { wouldBootstrap } from './guards.ts'

/** Checks the members and their settings. A new cluster also gets what it needs before its first start. */
export async function checkAndPrepare(run: Run<'plaintext' | 'new-cluster' | 'restart'>) {
  const { cluster, members, options, ensure, report } = run
  await checkMembers(run)
  if (options.own.has('restart')) await stopIf(wouldBootstrap(run, '--restart'))
  if (await needsBootstrap(cluster)) await ensureCertificatesAndFirewall(run)
  else if (options.own.has('new-cluster'))
    await report(notice('The cluster already exists, so --new-cluster has no effect'))
  await checkSettings(run)
  if (cluster.etcd.discoveryTls)
    await ensure('Install the certificates for the discovery service', members, discoveryCertificates)
}

/** Step by step, 04 comes before 05, and 00 is optional. But both must come before the first start. */
async function ensureCertificatesAndFirewall(run: Run<'plaintext'>) {
  if (run.isIncluded) return
  const needsCertificates =
    !run.options.own.has('plaintext') && (await missingCertificates(await inspectMembers(run.members)))
  if (needsCertificates) await run.prepare(pki)
  if ((await hostsWhere(run.hosts, lacksNamesOrFirewall)).length) {
    await run.report(notice('The hosts lack their names or firewall rules, so 00-preflight runs first.'))
    await run.include(preflight)
  }
  if (!needsCertificates) return
  await run.report(notice('The new cluster has no certificates yet, so 05-pki runs first.'))
  await run.include(pki)
}
