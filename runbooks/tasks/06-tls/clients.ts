import { warning } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { haproxyService, haproxySettings } from '../../07-haproxy.ts'
import { clientFolders, hasNodes, usesGateway } from '../../etcd/clients/access.ts'
import { requireCurrentNodes } from '../../etcd/clients/nodes/ready.ts'
import { SEE_RESTART } from '../../etcd/clients/patroni.ts'
import { deliverFolders, folderNames, updateFolders } from '../../etcd/clients/update-folders.ts'
import { inspectMember } from '../../etcd/cluster/state.ts'
import { hasHaproxy } from '../../etcd/network/haproxy.ts'

export async function switchHealthChecksToTls({ cluster, loadBalancers, options, rolling }: Run) {
  // A dry run has changed no member, but its later steps must show the files for TLS.
  cluster.isTlsPlanned = options.dryRun
  const hosts = await hostsWhere(loadBalancers, hasHaproxy)
  await rolling('Switch the health checks to TLS', hosts, haproxySettings, haproxyService)
}

/** The member's phase, or the phase that a dry run has planned. */
export async function currentPhase(host: Host) {
  const { cluster, tlsPhase = 'tls' } = await inspectMember(host)
  return cluster.isTlsPlanned ? 'tls' : tlsPhase
}

/** Clients need their certificates while the members still serve http. 13-client-access works only afterwards. */
export async function createClientCredentials(run: Run) {
  const all = clientFolders(run.cluster)
  if (!all.length) return
  const isWritten = await updateFolders(run, all)
  if (isWritten) await deliverFolders(run)
  await requireCurrentNodes(
    run,
    'Check that the nodes of the clients use https',
    'the members still serve plain http',
  )
  const folders = all.filter(folder => !hasNodes(folder))
  if (!folders.length || !isWritten || run.options.dryRun) return
  const steps = [
    'Switch each client to https, as its README.md shows, and restart the client.',
    folders.some(({ access }) => usesGateway(access)) &&
      'Do not add a password before 13-client-access has switched authentication on.',
    folders.some(({ program }) => program === 'patroni') &&
      `Pause Patroni before its restart, or PostgreSQL stops: ${SEE_RESTART}.`,
  ]
  await run.report(warning(`Hand out ${folderNames(run.cluster, folders)} now`, { next: steps }))
}
