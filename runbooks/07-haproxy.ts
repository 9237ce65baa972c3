// Gives clients one address that stays the same when members change. HAProxy passes TLS through to the healthy
// members, so it cannot read the traffic. Its health checks need the certificate from 05-pki.ts.
//
// By hand, on each load balancer:
//   1. Install the package haproxy. Write its files, and check them with `haproxy -c -f /etc/haproxy/haproxy.cfg`.
//      Then run `systemctl daemon-reload`, `systemctl enable haproxy` and `systemctl restart haproxy`.
//   2. Only with several load balancers: let keepalived keep a virtual IP on a healthy one.
//      In the inventory, that is `virtualAddress: 10.0.0.20`.
//   3. On a member, in /etc/etcd/ssl, ask etcd through the load balancer:
//      `curl --cacert client-ca.crt --cert client/tls.crt --key client/tls.key https://10.0.0.21:2379/health`
//
// The result:
//   /etc/haproxy/haproxy.cfg                                    from templates/haproxy.cfg (0644 root:root)
//   /etc/systemd/system/haproxy.service.d/etcd-runbooks.conf    from templates/haproxy.service.d
//   /etc/needrestart/conf.d/etcd-runbooks-haproxy.conf          optional: keeps an update of packages from restarting it
//   /etc/keepalived/keepalived.conf                             from templates/keepalived.conf
//
// The core of haproxy.cfg. The health check uses TLS, and a member that fails it loses its clients:
//   hard-stop-after 10s
//   mode tcp
//   option httpchk
//   http-check send meth GET uri /readyz
//   default-server check inter 1s downinter 250ms fall 2 rise 2 on-marked-down shutdown-sessions check-ssl
//     verify required ca-file /etc/haproxy/etcd/client-ca.crt crt /etc/haproxy/etcd/check/tls.pem …
//   server etcd1 10.0.0.11:2379 verifyhost etcd1
//
// Inventory defaults: `haproxy: { port: 2379, balance: roundrobin, timeoutSeconds: 3600 }`
// docs/runbooks/07-haproxy.md shows the result.

import type { Host, Run, Service } from '../lib/index.ts'
import { file, notice, osPackage, reachable, runbookCommand, running, sh, waitFor } from '../lib/index.ts'
import { updateClientCredentials } from './etcd/clients/credentials.ts'
import { needrestartOverride } from './etcd/config/needrestart.ts'
import { template } from './etcd/config/template.ts'
import * as paths from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { endDrains } from './etcd/network/drain.ts'
import { backendsDown, reloadIfFilesChanged, runsHaproxy } from './etcd/network/haproxy.ts'
import { dropInValues, haproxyValues } from './etcd/network/haproxy-config.ts'
import { confirmChangedEndpoint, decideOnMetrics } from './etcd/network/old-endpoints.ts'
import { haproxyLosses } from './etcd/network/other-services.ts'
import { standbyFirst } from './etcd/network/virtual-ip.ts'
import { readProvidedCertificates } from './etcd/pki/provided.ts'
import {
  checkLoadBalancers,
  endOldWorkers,
  testLoadBalancers,
  waitForMajorityOfBackends,
} from './tasks/07-haproxy/checks.ts'
import { guardsFor, sharedServiceChecks } from './tasks/07-haproxy/guards.ts'
import { removeKeepalived, setUpKeepalived } from './tasks/07-haproxy/keepalived.ts'
import { revokeRemovedLoadBalancers } from './tasks/07-haproxy/revoke.ts'

export default runbook(
  import.meta,
  {
    title: 'HAProxy',
    summary: 'Set up load balancers and a virtual IP',
    traits: { appliesInventory: 'part', leadsSetUp: 'from-start' },
    targetHosts: 'loadBalancers',
    extraCommonOptions: ['confirm-cluster'],
    examples: [
      'zx runbooks/07-haproxy.ts --dry-run  # show what would change',
      'zx runbooks/07-haproxy.ts            # apply it; clients reconnect once',
      "curl -s 'http://127.0.0.1:8404/;csv'  # on a load balancer: member states",
      'etcdctl --endpoints 10.0.0.21:2379 --cacert … --cert … --key … member list',
    ],
    next: runbookCommand('08-backup'),
    prepare: cluster => readProvidedCertificates(cluster),
    ...guardsFor(haproxySettings),
  },
  async run => {
    await setUpLoadBalancers(run)
    // A load balancer that has left the inventory still has a certificate, which must stop working.
    await revokeRemovedLoadBalancers(run)
  },
)

export async function setUpLoadBalancers(run: Run) {
  const { cluster, ensure, rolling, report } = run
  const hosts = reachable(run.loadBalancers)
  // The clients' folders in pki/ list the load balancers, so they may change too.
  run.atEnd(updateClientCredentials)
  if (!cluster.loadBalancers.length)
    return report(notice('the inventory has no loadBalancers, so clients connect to the members'))
  if (!hosts.length) return report(notice('no load balancer is within --limit'))

  await checkLoadBalancers(run, hosts)
  await confirmChangedEndpoint(run) // asks if clients would lose a port or an address
  await decideOnMetrics(run, hosts) // only if the inventory no longer has monitoring.from

  // 1. Install and configure HAProxy. A running HAProxy is reloaded, on one load balancer at a time.
  await ensure('Install HAProxy', hosts, () => [osPackage('haproxy', 'haproxy.service')])
  await rolling('Configure HAProxy', hosts, haproxySettings, haproxyService)
  await ensure('Start HAProxy', hosts, () => [
    running('haproxy.service', sh`systemctl enable --now haproxy.service --no-block`),
  ])
  // A rolling restart of etcd drains each member in HAProxy. A killed run may have left a member drained.
  await endDrains(run)
  await waitForMajorityOfBackends(run, hosts)
  await endOldWorkers(run, hosts)

  // 2. Set up the virtual IP, or remove it. The commands are in tasks/07-haproxy/keepalived.ts.
  if (cluster.virtualAddress) await setUpKeepalived(run, hosts, cluster.virtualAddress.address)
  else await removeKeepalived(run, hosts)

  // 3. Read a key through each load balancer.
  await testLoadBalancers(run, hosts)
}

/** /etc/haproxy/haproxy.cfg, which passes TLS through to healthy members, and a drop-in for the package's unit. */
export async function haproxySettings(host: Host) {
  const { virtualAddress, haproxy } = host.cluster
  const [dropIn, config] = await Promise.all([dropInValues(host), haproxyValues(host)])
  return [
    file(paths.haproxyDropIn, template('haproxy.service.d/etcd-runbooks.conf', dropIn), { mode: '0644' }),
    needrestartOverride('haproxy'),
    // keepalived's check changes together with HAProxy, because a check of an old port would move the virtual IP.
    ...(virtualAddress
      ? [file(paths.keepalivedCheckScript, template('etcd-balancer.sh', haproxy), { mode: '0755' })]
      : []),
    file(paths.haproxyConfig, template('haproxy.cfg', config), {
      mode: '0644',
      restartsIfChanged: true,
      checkedBy: 'haproxy -c -f',
      fromPackage: 'haproxy', // the package's example file may be replaced
      lossesOf: haproxyLosses, // the run asks before it removes a listener
    }),
    reloadIfFilesChanged, // such as a new certificate from 05-pki.ts
  ]
}

/** How `rolling` applies a change. */
export const haproxyService: Service = {
  verb: 'Reload HAProxy on',
  unit: 'haproxy.service',
  files: [paths.haproxyConfig, paths.keepalivedCheckScript, paths.haproxyDropIn],
  isRunning: runsHaproxy,
  order: standbyFirst,
  harm: () => notice('10 s after a reload, HAProxy closes its old connections. Clients then reconnect'),
  // The shell functions are in etcd/network/haproxy.sh and lib/resources/wait.sh.
  restart: () => sh`
    save_worker_pids haproxy.service
    systemctl reload-or-restart haproxy.service || haproxy_failed haproxy.service
    wait_for_new_worker haproxy.service ${paths.haproxyConfig}
    wait_ready haproxy.service`,
  // The change is rolled back if HAProxy still sees no majority of the members after a while.
  unavailable: host => waitFor(host.cluster, () => backendsDown(host)),
}

// For other runbooks, which check early whether this HAProxy also serves another program.
export const { driftOfSharedServices, confirmLostServices } = sharedServiceChecks(haproxySettings)
