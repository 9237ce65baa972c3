import {
  file,
  type Host,
  hostsWhere,
  noAutomaticRestart,
  notice,
  osPackage,
  paths,
  type Run,
  reachable,
  runbook,
  running,
  type Service,
  sh,
  template,
  updateClientCredentials,
  waitFor,
  wholeText,
  zx,
} from './etcd/index.ts'
import { endDrains } from './etcd/network/drain.ts'
import { backendsDown, runsHaproxy } from './etcd/network/haproxy.ts'
import { dropInValues, haproxyValues } from './etcd/network/haproxy-config.ts'
import { keepalivedValues } from './etcd/network/keepalived-config.ts'
import { askBeforeMoving, wouldMoveEndpoint } from './etcd/network/old-endpoints.ts'
import { runsKeepalived, standbyFirst, virtualIpNotOnOneHost } from './etcd/network/virtual-ip.ts'
import { readProvided } from './etcd/pki/provided.ts'
import {
  afterStartup,
  checkLoadBalancers,
  readFails,
  servesNoClients,
  testLoadBalancers,
  wouldSetUp,
} from './tasks/07-haproxy/checks.ts'
import { removeKeepalived } from './tasks/07-haproxy/remove-keepalived.ts'
import { formerLoadBalancers, revokeLoadBalancers } from './tasks/07-haproxy/revoke.ts'

// Gives clients one address that stays the same when members change. HAProxy passes TLS through to the healthy members.
// With virtualAddress, keepalived keeps that virtual IP on one healthy load balancer.
export default runbook(
  import.meta,
  {
    title: 'HAProxy',
    summary: 'Set up load balancers and a virtual IP',
    changesOnly: 'loadBalancers',
    examples: [
      'zx runbooks/07-haproxy.ts --dry-run  # show what would change',
      'zx runbooks/07-haproxy.ts            # apply it; open connections continue',
      "curl -s 'http://127.0.0.1:8404/;csv'  # on a load balancer: member states",
      'etcdctl --endpoints https://lb1:2379 --cacert … --cert … --key … member list',
    ],
    next: zx('08-backup'),
    refusesWhenIncluded: run => [wouldMoveEndpoint(run), wouldSetUp(run)],
    changesPki: async run => (await formerLoadBalancers(run)).length > 0,
    // Health checks verify the names in provided certificates.
    prepare: cluster => readProvided(cluster),
  },
  async run => {
    const { cluster, check, ensure, rolling, report } = run
    const hosts = reachable(run.loadBalancers)
    if (!cluster.loadBalancers.length) {
      await report(notice('the inventory has no loadBalancers, so clients connect to the members'))
      await revokeLoadBalancers(run)
      return run.atEnd(updateClientCredentials)
    }
    if (!hosts.length) return report(notice('no load balancer is within --limit'))

    await checkLoadBalancers(run, hosts)
    await askBeforeMoving(run)

    await ensure('Install HAProxy', hosts, () => [osPackage('haproxy', 'haproxy.service')], {
      unskippable: true,
    })
    await rolling('Configure HAProxy', hosts, haproxySettings, haproxyService)
    await ensure('Start HAProxy', hosts, () => [
      running('haproxy.service', sh`systemctl enable --now haproxy.service --no-block`),
    ])
    await endDrains(run)
    await check(
      'Check that HAProxy sees a majority of members',
      afterStartup(run, () => hosts.map(backendsDown)),
    )

    if (cluster.virtualAddress) await setUpKeepalived(run, hosts, cluster.virtualAddress.address)
    else await removeKeepalived(run, hosts)

    await testLoadBalancers(run, hosts)
    await revokeLoadBalancers(run)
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
      restartsIfChanged: wholeText,
      checkedBy: 'haproxy -c -f',
      from: 'haproxy',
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
  restart: () => sh`
    save_worker_pids haproxy.service
    systemctl reload-or-restart haproxy.service || haproxy_failed haproxy.service
    wait_for_new_worker haproxy.service /etc/haproxy/haproxy.cfg
    wait_ready haproxy.service`,
  unavailable: host => waitFor(host.cluster, () => backendsDown(host)),
}

async function setUpKeepalived(run: Run, hosts: Host[], virtualIp: string) {
  const { cluster, check, ensure, rolling } = run
  const settings = async (host: Host) => [
    file(paths.keepalivedDropIn, template('keepalived.service.d/etcd-runbooks.conf')),
    noAutomaticRestart('keepalived'),
    file('/etc/keepalived/keepalived.conf', template('keepalived.conf', await keepalivedValues(host)), {
      restartsIfChanged: wholeText,
      checkedBy: 'keepalived_accepts',
      from: 'keepalived',
    }),
  ]
  const service: Service = {
    verb: 'Reload keepalived on',
    unit: 'keepalived.service',
    files: [paths.keepalivedConfig, paths.keepalivedDropIn],
    isRunning: runsKeepalived,
    order: standbyFirst,
    restart: () => sh`
      systemctl reload keepalived.service
      wait_ready keepalived.service
      until_vrrp_settles ${virtualIp}`,
    unavailable: () => waitFor(cluster, () => readFails(cluster, virtualIp)),
  }
  // keepalived tests HAProxy only on loopback, so it would take the virtual IP behind a closed port.
  const starting = await hostsWhere(hosts, async host => !(await runsKeepalived(host)))
  await check(
    'Check that new load balancers serve clients',
    starting.length > 0 && afterStartup(run, () => starting.map(servesNoClients)),
  )
  await ensure('Install keepalived', hosts, () => [osPackage('keepalived', 'keepalived.service')], {
    unskippable: true,
  })
  // Required, because the example configuration of RHEL's package would claim other addresses.
  await rolling('Configure keepalived', hosts, settings, service, { unskippable: true })
  await ensure('Start keepalived', hosts, () => [
    running('keepalived.service', sh`systemctl enable --now keepalived.service --no-block`),
  ])
  await check(
    'Check that exactly one load balancer holds the virtual IP',
    afterStartup(run, () => virtualIpNotOnOneHost(cluster)),
  )
}
