import { notice } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { hostsOf } from '../../../lib/steps/spec.ts'
import { haproxySettings } from '../../07-haproxy.ts'
import { requireGuards } from '../../etcd/launcher/exceptions.ts'
import { hasHaproxy } from '../../etcd/network/haproxy.ts'
import { readableCertificates } from '../../etcd/pki/certificate.ts'
import { hasNotLoadedCas, hasOldCa, trustedCas, wantedCas } from '../../etcd/pki/trusted-cas.ts'
import { giveNodesNewCa, requireConfirmedClients } from './clients.ts'
import { addCasToMembers, reloadHaproxy, restartForCas } from './trust.ts'

// A change of a CA. The CA files of the hosts already have the new CA, next to the old CA.

/** There are two client CAs, a host trusts a CA that the inventory lacks, or a member has not loaded its CAs. */
export async function isChangingCa({ cluster, hosts, members }: Run): Promise<boolean> {
  if (readableCertificates(wantedCas(cluster, 'client')).length > 1) return true
  const answers = await Promise.all([...hosts.map(host => hasOldCa(host)), ...members.map(hasNotLoadedCas)])
  return answers.includes(true)
}

export async function changeCa(run: Run, issueCertificates: () => Promise<void>) {
  const withOldCa = await hostsWhere(run.hosts, hasOldCa)

  // 1. The clients need the new CA before a member presents a certificate from it.
  await giveNodesNewCa(run)

  // 2. Issue the certificates. A member keeps its server certificate while a client may lack the new CA.
  await issueCertificates()
  await requireConfirmedClients(run)

  // 3. Restart the members that needed new certificates before they could load the new CA.
  if (!run.options.dryRun) await addCasToMembers(run, await hostsWhere(run.members, hasNotLoadedCas))

  // 4. Remove the CAs that the inventory no longer has.
  if (withOldCa.length) await removeOldCas(run, withOldCa)
}

async function removeOldCas(run: Run, withOldCa: Host[]) {
  const { cluster, ensure, rolling, report } = run

  // A running HAProxy may still present a certificate from the old CA.
  const withHaproxy = await hostsWhere(run.loadBalancers, hasHaproxy)
  await rolling('Load the new certificate into HAProxy', withHaproxy, haproxySettings, reloadHaproxy)

  // So may the hosts outside --limit.
  if (run.hosts.length < hostsOf(cluster).length)
    return report(
      withOldCa.map(({ name }) => notice(`${name} trusts the old CA until a run without --limit`)),
    )

  // Neither a restore nor the repair of etcdctl needs the removal, which can cut off clients.
  await requireGuards(run, ['unfinished-run', 'unfinished-move', 'split-cluster', 'pending-upgrade'])

  const members = withOldCa.filter(host => host.role === 'member')
  const loadBalancers = withOldCa.filter(host => host.role !== 'member')
  const effect = (await hostsWhere(members, host => hasOldCa(host, 'client'))).length
    ? 'Clients with a certificate from the old client CA lose access.'
    : 'Only the old peer CA is removed. Clients are not affected.'
  const caFiles = (host: Host) => trustedCas(host, { keepOld: false })
  const restart = restartForCas(run, effect, 'to refuse certificates of the old CA')
  await ensure('Remove the old CA from the load balancers', loadBalancers, caFiles)
  await rolling('Remove the old CAs from the members', members, caFiles, restart)
}
