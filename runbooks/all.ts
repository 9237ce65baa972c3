import { notice, runbookCommand, stopIf } from '../lib/errors/problem.ts'
import { type Cluster, onAll } from '../lib/steps/host.ts'
import { partOf } from '../lib/steps/run.ts'
import preflight from './00-preflight.ts'
import install from './01-install.ts'
import unit from './02-unit.ts'
import datadir, { createDataDirectories } from './03-datadir.ts'
import startCluster, { unfitForAuth } from './04-cluster.ts'
import pki, { installCertificates } from './05-pki.ts'
import tls from './06-tls.ts'
import haproxy, { confirmLostServices } from './07-haproxy.ts'
import backup, { formerDirectory } from './08-backup.ts'
import { clientNames } from './etcd/clients/access.ts'
import { endpointsOf } from './etcd/clients/configuration.ts'
import { missingAuth } from './etcd/clients/users.ts'
import { inspect, isInFormedCluster } from './etcd/cluster/state.ts'
import { refusesWrites } from './etcd/cluster/writes.ts'
import { etcdctlFaults } from './etcd/health/etcdctl-faults.ts'
import { memberTable } from './etcd/health/status/rows.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { keepsOldRules } from './etcd/network/firewall/in-use.ts'
import { updateTargets } from './etcd/network/scrape-targets.ts'
import { advertisedAddresses } from './etcd/pki/advertised.ts'
import { reminderToBackUpPki } from './etcd/pki/ca-lifecycle.ts'
import { correctSettings } from './etcd/service/correct-settings.ts'
import {
  applyAccess,
  authNotApplied,
  checkClientCertificates,
  checkOwners,
  revokeReplacedMachines,
} from './tasks/all/access.ts'
import { confirmNewClientPort } from './tasks/all/ports.ts'
import { prefetch } from './tasks/all/prefetch.ts'
import { refuseBeforeFirstChange } from './tasks/all/refusals.ts'

export default runbook(
  import.meta,
  {
    title: 'All',
    summary: 'Set up a cluster, or apply changes',
    traits: {
      appliesInventory: 'whole',
      managesCertificates: true,
      managesBackups: true,
      usesNewRelease: 'if-named',
    },
    examples: [
      'zx runbooks/all.ts --dry-run            # show what would change',
      'zx runbooks/all.ts                      # apply it',
      'zx runbooks/all.ts --cluster all --yes  # apply it to every cluster',
    ],
    options: {
      'new-cluster': 'bootstrap an empty cluster after all data was lost',
    },
    extraCommonOptions: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
    needsEveryHost: true,
    prefetch: ({ cluster }) => prefetch(cluster),
    includes: [preflight, install, unit, datadir, pki, startCluster, tls, haproxy, backup],
    issuesOrRevokesCertificates: () => true,
    exceptions: [
      { guards: ['unrelated-change'], reason: 'Its job is to apply the whole inventory.' },
      {
        guards: ['refused-etcdctl'],
        when: {
          text: 'if etcdctl fails only because of a missing binary, the settings, or a certificate that 05-pki issues',
          holds: async ({ members }) => {
            const faults = await etcdctlFaults(members)
            return (
              faults.length > 0 &&
              faults.every(({ cause }) => ['binary', 'settings', 'deleted', 'certificate'].includes(cause))
            )
          },
        },
        reason: 'It repairs these causes.',
      },
      {
        guards: ['removed-cluster'],
        options: ['new-cluster'],
        reason: 'It starts again without the old keys.',
      },
    ],
    next: runbookCommand('status'),
  },
  async run => {
    const { cluster, options, include, check, report, summary } = run

    const formed = (await inspect(cluster)).members.filter(isInFormedCluster)
    const isNew = !formed.length
    const hadTls = !isNew && formed.every(({ tlsPhase }) => tlsPhase === 'tls')
    await stopIf(formerDirectory(run), isNew && unfitForAuth(cluster))
    await confirmNewClientPort(run)
    await refuseBeforeFirstChange(run)

    await include(preflight, { membersWillStart: true })
    await confirmLostServices(run)
    const hasOldRules = await keepsOldRules(run)
    await include(install)
    await include(unit)
    // With --new-cluster, 04-cluster asks about lost data.
    await include(options.own.has('new-cluster') ? partOf(datadir, createDataDirectories) : datadir)
    // 05-pki can restart members too.
    await correctSettings(run, run.members)
    // Certificates come before the first start, so no plaintext port ever opens.
    await include(partOf(pki, installCertificates))
    const oldAddresses = await addressesInUse(cluster)
    await include(startCluster)
    // The certificates of a moved member needed its old address until now.
    const addresses = await addressesInUse(cluster)
    if (oldAddresses.some(address => !addresses.includes(address))) await include(pki)
    // A migration to TLS sends the clients to the load balancers, so these must serve first.
    if (!isNew && !hadTls && cluster.loadBalancers.length) await include(haproxy)
    await include(tls)
    await include(haproxy)
    await include(backup)
    await revokeReplacedMachines(run)
    await applyAccess(run) // 13-client-access
    // The firewall needed its rules for the old ports and addresses until now.
    if (hasOldRules) await include(preflight)

    await check('Check that the cluster accepts writes', refusesWrites(await inspect(cluster)))
    await report(isNew && !options.dryRun && firstSteps(cluster), !hadTls && missingAuth(cluster))
    await summary(() => memberTable(cluster))
    // 13-client-access cannot run before TLS is on. This check comes last, so it does not block the copy of pki/.
    if (hadTls)
      run.atEnd(() => check('Check that authentication matches the inventory', authNotApplied(cluster)))
    await updateTargets(run)
    run.atEnd(checkOwners)
    if (clientNames(cluster).length) run.atEnd(checkClientCertificates)
    run.atEnd(() => run.hasChanged() || run.suggest([]))
  },
)

async function addressesInUse({ members }: Cluster) {
  return (await onAll(members, advertisedAddresses)).flat()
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
