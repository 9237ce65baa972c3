import { warning } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { haproxyService, haproxySettings } from '../../07-haproxy.ts'
import { clientFolders, folderNames, hasNodes, usesGateway } from '../../etcd/clients/access.ts'
import { changeCredentials } from '../../etcd/clients/credentials.ts'
import { howToRestart } from '../../etcd/clients/programs/index.ts'
import { updateFolders } from '../../etcd/clients/update-folders.ts'
import { inspectMember } from '../../etcd/cluster/state.ts'
import { hasHaproxy } from '../../etcd/network/haproxy.ts'

export async function switchHealthChecksToTls({ cluster, loadBalancers, options, rolling }: Run) {
  // A dry run has changed no member, but its later steps must show the files for TLS.
  cluster.runState.isTlsPlanned = options.dryRun
  const hosts = await hostsWhere(loadBalancers, hasHaproxy)
  await rolling('Switch the health checks to TLS', hosts, haproxySettings, haproxyService)
}

/** The member's phase, or the phase that a dry run has planned. */
export async function currentPhase(host: Host) {
  const { cluster, tlsPhase = 'tls' } = await inspectMember(host)
  return cluster.runState.isTlsPlanned ? 'tls' : tlsPhase
}

/**
 * Runs `addTls` only if each node of a client can take its files. The clients then get their certificates, while the
 * members still serve http. 13-client-access works only afterwards.
 */
export async function moveClientsToTls(run: Run, addTls: () => Promise<void>) {
  const all = clientFolders(run.cluster)
  const isWritten = await changeCredentials(run, {
    folders: all,
    issue: () => addTls().then(() => updateFolders(run, all)),
    end: { waitsFor: 'all', state: 'the members still serve plain http' },
  })
  const folders = all.filter(folder => !hasNodes(folder))
  if (!folders.length || !isWritten || run.options.dryRun) return
  const steps = [
    'Switch each client to https, as its README.md shows, and restart the client.',
    folders.some(({ access }) => usesGateway(access)) &&
      'Do not add a password before 13-client-access has switched authentication on.',
    howToRestart(folders),
  ]
  await run.report(warning(`Hand out ${folderNames(run.cluster, folders)} now`, { next: steps }))
}
