// Sets up a cluster, or applies the whole inventory to an existing cluster. It changes only what differs.
//
// The chain. Each of these runbooks also runs alone, and its header has the commands by hand:
//   1. 00-preflight       check the hosts, and set up the firewall
//   2. 01-install         install the binaries
//   3. 02-unit            create the user etcd and the systemd unit
//   4. 03-datadir         create the data directories
//   5. 05-pki             create the CAs and the certificates, so that the first start uses TLS
//   6. 04-cluster         start etcd, or apply changed settings
//   7. 06-tls             switch a plaintext cluster to TLS, and install etcdctls
//   8. 07-haproxy         set up the load balancers and the virtual IP
//   9. 08-backup          schedule the backups
//  10. 13-client-access   give each client its user, its folder and its files
//  11. Check the result.
//
// docs/runbooks/all.md has the options.

import { runbookCommand } from '../lib/errors/problem.ts'
import { partOf } from '../lib/steps/run.ts'
import preflight from './00-preflight.ts'
import install from './01-install.ts'
import unit from './02-unit.ts'
import datadir, { createDataDirectories } from './03-datadir.ts'
import startCluster from './04-cluster.ts'
import pki, { installCertificates } from './05-pki.ts'
import tls from './06-tls.ts'
import haproxy, { confirmLostServices } from './07-haproxy.ts'
import backup from './08-backup.ts'
import { etcdctlFaults } from './etcd/health/etcdctl-faults.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { keepsOldRules } from './etcd/network/firewall/in-use.ts'
import { correctSettings } from './etcd/service/correct-settings.ts'
import { applyAccess, revokeReplacedMachines } from './tasks/all/access.ts'
import { addressesInUse, removeOldAddresses } from './tasks/all/moved-members.ts'
import { prefetch } from './tasks/all/prefetch.ts'
import { checkBeforeFirstChange } from './tasks/all/refusals.ts'
import { checkResult } from './tasks/all/result.ts'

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
    const { cluster, options, include } = run
    const before = await checkBeforeFirstChange(run)

    // 1. Check the hosts, and set up the firewall.
    await include(preflight, { membersWillStart: true })
    await confirmLostServices(run) // only if HAProxy also serves another program
    const hasOldRules = await keepsOldRules(run)

    // 2. Install the binaries.
    await include(install)

    // 3. Create the user and the unit.
    await include(unit)

    // 4. Create the data directories. With --new-cluster, 04-cluster asks about lost data.
    await include(options.own.has('new-cluster') ? partOf(datadir, createDataDirectories) : datadir)

    // 5. Install the certificates. They come before the first start, so no plaintext port ever opens.
    await correctSettings(run, run.members) // 05-pki can restart members too
    await include(partOf(pki, installCertificates))

    // 6. Start etcd, or apply changed settings.
    const oldAddresses = await addressesInUse(cluster)
    await include(startCluster)
    await removeOldAddresses(run, oldAddresses) // only if a member has moved

    // 7. Switch to TLS. A migration sends the clients to the load balancers, so these must serve first.
    if (before === 'without-tls' && cluster.loadBalancers.length) await include(haproxy)
    await include(tls)

    // 8. Set up the load balancers and the virtual IP.
    await include(haproxy)

    // 9. Schedule the backups.
    await include(backup)

    // 10. End the access of replaced machines, and apply `access` with 13-client-access.
    await revokeReplacedMachines(run)
    await applyAccess(run)
    if (hasOldRules) await include(preflight) // the firewall needed the old ports and addresses until now

    // 11. Check that the cluster accepts writes, and that every credential has an owner.
    await checkResult(run, before)
  },
)
