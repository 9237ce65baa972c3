// Gives clients one address that stays the same when members change. HAProxy passes TLS through to the healthy
// members, so it cannot read the traffic. Its health checks need the certificate from 05-pki.ts.
//
// By hand, on each load balancer:
//   1. Install the package haproxy. Write its files, and check them with `haproxy -c -f /etc/haproxy/haproxy.cfg`.
//      Then run `systemctl daemon-reload`, `systemctl enable haproxy` and `systemctl restart haproxy`.
//   2. Only with several load balancers: let keepalived keep a virtual IP on a healthy one (virtualAddress).
//   3. On a member, read through the load balancer: `etcdctls --endpoints https://10.0.0.21:2379 member list`.
//
// The result:
//   /etc/haproxy/haproxy.cfg                                    from templates/haproxy.cfg (0644 root:root)
//   /etc/systemd/system/haproxy.service.d/etcd-runbooks.conf    from templates/haproxy.service.d
//   /etc/needrestart/conf.d/etcd-runbooks-haproxy.conf          optional: keeps an update of packages from restarting it
//   /etc/keepalived/keepalived.conf                             from templates/keepalived.conf

import { notice, runbookCommand } from '../lib/errors/problem.ts'
import { file, MANAGED } from '../lib/resources/files.ts'
import { osPackage } from '../lib/resources/packages.ts'
import { running } from '../lib/resources/systemd.ts'
import { compare, type Drift } from '../lib/steps/ensure.ts'
import { type Host, onAll, reachable } from '../lib/steps/host.ts'
import type { Service } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { waitFor } from '../lib/steps/wait.ts'
import { updateClientCredentials } from './etcd/clients/update-folders.ts'
import { noAutomaticRestart } from './etcd/config/needrestart.ts'
import { template } from './etcd/config/template.ts'
import { isRevocable } from './etcd/health/unowned-certificates.ts'
import * as paths from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { endDrains } from './etcd/network/drain.ts'
import { backendsDown, runsHaproxy } from './etcd/network/haproxy.ts'
import { dropInValues, haproxyValues } from './etcd/network/haproxy-config.ts'
import { confirmChangedEndpoint, wouldMoveEndpoint } from './etcd/network/old-endpoints.ts'
import { haproxyLosses, otherProxies, otherVirtualIps } from './etcd/network/other-services.ts'
import { standbyFirst } from './etcd/network/virtual-ip.ts'
import { readProvidedCertificates } from './etcd/pki/provided.ts'
import { wouldBreakHaproxy } from './etcd/service/pending-endpoints.ts'
import {
  checkLoadBalancers,
  portWithoutFirewall,
  retryDuringStartup,
  testLoadBalancers,
  wouldEndOtherServices,
  wouldInstallHaproxy,
} from './tasks/07-haproxy/checks.ts'
import { keepalivedSettings, removeKeepalived, setUpKeepalived } from './tasks/07-haproxy/keepalived.ts'
import { formerLoadBalancers, revokeRemovedLoadBalancers } from './tasks/07-haproxy/revoke.ts'

export default runbook(
  import.meta,
  {
    title: 'HAProxy',
    summary: 'Set up load balancers and a virtual IP',
    targetHosts: 'loadBalancers',
    examples: [
      'zx runbooks/07-haproxy.ts --dry-run  # show what would change',
      'zx runbooks/07-haproxy.ts            # apply it; open connections continue',
      "curl -s 'http://127.0.0.1:8404/;csv'  # on a load balancer: member states",
      'etcdctl --endpoints https://lb1:2379 --cacert … --cert … --key … member list',
    ],
    next: runbookCommand('08-backup'),
    guardWhenIncluded: run => [
      wouldMoveEndpoint(run),
      wouldInstallHaproxy(run),
      wouldEndOtherServices(run, driftOfSharedServices),
    ],
    guardWhenRunDirectly: run => [wouldBreakHaproxy(run), portWithoutFirewall(run)],
    issuesOrRevokesCertificates: async run => (await formerLoadBalancers(run)).some(isRevocable),
    // Health checks verify the names in provided certificates.
    prepare: cluster => readProvidedCertificates(cluster),
  },
  async run => {
    const { cluster, check, ensure, rolling, report } = run
    const hosts = reachable(run.loadBalancers)
    if (!cluster.loadBalancers.length) {
      await report(notice('the inventory has no loadBalancers, so clients connect to the members'))
      await revokeRemovedLoadBalancers(run)
      return run.atEnd(updateClientCredentials)
    }
    if (!hosts.length) return report(notice('no load balancer is within --limit'))

    await checkLoadBalancers(run, hosts)
    await confirmChangedEndpoint(run)

    // 1. Install and configure HAProxy. A running HAProxy is reloaded, on one load balancer at a time.
    await ensure('Install HAProxy', hosts, () => [osPackage('haproxy', 'haproxy.service')])
    await rolling('Configure HAProxy', hosts, haproxySettings, haproxyService)
    await ensure('Start HAProxy', hosts, () => [
      running('haproxy.service', sh`systemctl enable --now haproxy.service --no-block`),
    ])
    // A killed restart may have left a member without new connections.
    await endDrains(run)
    await check(
      'Check that HAProxy sees a majority of members',
      retryDuringStartup(run, () => hosts.map(backendsDown)),
    )

    // 2. Set up the virtual IP, or remove it. The commands are in tasks/07-haproxy/keepalived.ts.
    if (cluster.virtualAddress) await setUpKeepalived(run, hosts, cluster.virtualAddress.address)
    else await removeKeepalived(run, hosts)

    // 3. Read through each load balancer. Then revoke the load balancers that the inventory no longer lists.
    await testLoadBalancers(run, hosts)
    await revokeRemovedLoadBalancers(run)
    run.atEnd(updateClientCredentials)
  },
)

/** HAProxy's files. They include keepalived's check, because a check of an old port would move the virtual IP. */
export async function haproxySettings(host: Host) {
  const { virtualAddress, haproxy } = host.cluster
  const [dropIn, config] = await Promise.all([dropInValues(host), haproxyValues(host)])
  return [
    file(paths.haproxyDropIn, template('haproxy.service.d/etcd-runbooks.conf', dropIn)),
    noAutomaticRestart('haproxy'),
    ...(virtualAddress
      ? [file(paths.keepalivedCheckScript, template('etcd-balancer.sh', haproxy), { mode: '0755' })]
      : []),
    file('/etc/haproxy/haproxy.cfg', template('haproxy.cfg', config), {
      restartsIfChanged: true,
      checkedBy: 'haproxy -c -f',
      fromPackage: 'haproxy',
      lossesOf: haproxyLosses,
    }),
  ]
}

/** After a reload, open connections stay with the old worker until they close. */
export const haproxyService: Service = {
  verb: 'Reload HAProxy on',
  unit: 'haproxy.service',
  files: [paths.haproxyConfig, paths.keepalivedCheckScript, paths.haproxyDropIn],
  isRunning: runsHaproxy,
  order: standbyFirst,
  // The shell functions are in etcd/network/haproxy.sh and lib/resources/wait.sh.
  restart: () => sh`
    save_worker_pids haproxy.service
    systemctl reload-or-restart haproxy.service || haproxy_failed haproxy.service
    wait_for_new_worker haproxy.service /etc/haproxy/haproxy.cfg
    wait_ready haproxy.service`,
  unavailable: host => waitFor(host.cluster, () => backendsDown(host)),
}

/** The changes to a HAProxy or keepalived that is unmanaged, or that serves more than etcd. For checks at the start of a run. */
export async function driftOfSharedServices(host: Host): Promise<Drift> {
  const [haproxy, keepalived] = await Promise.all([
    host.text(paths.haproxyConfig),
    host.cluster.virtualAddress && host.text(paths.keepalivedConfig),
  ])
  const sharesHaproxy = haproxy && (!haproxy.includes(MANAGED) || otherProxies(haproxy).length > 0)
  const resources = [
    ...(sharesHaproxy ? await haproxySettings(host) : []),
    ...(otherVirtualIps(keepalived).length ? await keepalivedSettings(host) : []),
  ]
  return { host, changes: await compare(host, resources) }
}

/** Asks before the members change. Afterwards, HAProxy may need its new file to serve them. */
export async function confirmLostServices({ loadBalancers, losses }: Run) {
  await losses.confirm(await onAll(reachable(loadBalancers), driftOfSharedServices))
}
