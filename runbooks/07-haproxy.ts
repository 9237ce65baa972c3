import { failed, notice, type Problems, refused, stopIf } from '../lib/errors/problem.ts'
import { interfaceWith } from '../lib/resources/network.ts'
import { osPackage } from '../lib/resources/packages.ts'
import { running, unit } from '../lib/resources/systemd.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../lib/steps/host.ts'
import type { Service } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { waitFor } from '../lib/steps/wait.ts'
import { listed, names } from '../lib/util/text.ts'
import { handOutFolders } from './etcd/clients/hand-out.ts'
import { type ClusterState, inspect, serving } from './etcd/cluster/state.ts'
import { bracket, url } from './etcd/inventory/formats.ts'
import {
  haproxyUnit,
  keepalivedCheckScript,
  keepalivedConfig,
  keepalivedDropIn,
  keepalivedUnit,
  pair,
} from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { endDrains } from './etcd/network/drain.ts'
import { backendsDown, configuredPort, haproxyService } from './etcd/network/haproxy.ts'
import { checkCertificateHash, checksUseTls, haproxySettings } from './etcd/network/haproxy-config.ts'
import { keepalivedSettings } from './etcd/network/keepalived-config.ts'
import {
  configuredVirtualIp,
  holdersLast,
  notOneHolder,
  runsKeepalived,
  virtualIpInUse,
} from './etcd/network/virtual-ip.ts'
import { inspectCertificate } from './etcd/pki/certificate.ts'
import { readProvided } from './etcd/pki/provided.ts'

export default runbook(
  import.meta,
  {
    title: 'HAProxy',
    summary: 'Set up load balancers and a virtual IP',
    about: `
Gives clients one address that stays the same when members change. HAProxy passes TLS through, so clients and members still
verify each other's certificates.

HAProxy checks each member every second, with a certificate that has no permissions. A member gets clients only if it has a
leader, answers a linearizable read, and is not a learner. A cluster over its space quota stays reachable, because only
clients can free space.

A new configuration is validated, then loaded by a reload. Open connections continue. If the reload fails, the change is
rolled back. Statistics are available only on a socket and on loopback. A drained member gets clients again.

With virtualAddress in the inventory, keepalived keeps that virtual IP on one healthy load balancer. If this host or its
HAProxy fails, the virtual IP moves within about 3 s and clients reconnect. It does not move back. If you remove
virtualAddress, this runbook stops keepalived.`,
    examples: [
      'zx runbooks/07-haproxy.ts --dry-run  # show what would change',
      'zx runbooks/07-haproxy.ts            # apply it; open connections continue',
      "curl -s 'http://127.0.0.1:8404/;csv'  # on a load balancer: member states",
      'etcdctl --endpoints https://lb1:2379 --cacert … --cert … --key … member list',
    ],
    next: ['zx runbooks/08-backup.ts'],
    // Health checks verify the names in provided certificates.
    prepare: cluster => readProvided(cluster),
  },
  async run => {
    const { cluster, check, report, verify } = run
    const hosts = reachable(run.loadBalancers)
    const virtualIp = cluster.virtualAddress?.address
    if (!cluster.loadBalancers.length) {
      await report(notice('the inventory has no loadBalancers, so clients connect to the members'))
      return handOutFolders(run)
    }
    if (!hosts.length) return report(notice('no load balancer is within --limit'))

    const state = await inspect(cluster)
    if (virtualIp) {
      await check(
        'Check that the virtual IP is free',
        hosts.map(host => [missingOwnAddress(host), virtualIpInUse(host, virtualIp)]),
      )
      await check('Check that certificates cover the virtual IP', notInCertificates(cluster, virtualIp))
    }
    await check(
      'Check the certificate for health checks',
      hosts.map(host => missingCheckCertificate(host, state)),
    )

    await askBeforeMoving(run, hosts)
    await setUpHaproxy(run, hosts)
    if (virtualIp) await setUpKeepalived(run, hosts, virtualIp)
    else await removeKeepalived(run, hosts)

    await verify('Read from the cluster through each load balancer', hosts, host =>
      stopIf(waitFor(cluster, () => readFails(cluster, host.address))),
    )
    if (virtualIp)
      await verify('Read from the cluster at the virtual IP', hosts, async host => {
        await stopIf(waitFor(cluster, () => readFails(cluster, virtualIp)))
        await host.change`until_vrrp_settles ${virtualIp}`
        await stopIf(waitFor(cluster, () => notOneHolder(cluster)))
      })
    await handOutFolders(run)
  },
)

/** Another port or virtual IP cuts off the clients of the old endpoint. */
async function askBeforeMoving({ cluster: { haproxy, virtualAddress }, agree }: Run, hosts: Host[]) {
  const endpoints = await onAll(hosts, async host => {
    const [port, virtualIp] = await Promise.all([configuredPort(host), configuredVirtualIp(host)])
    const movesVirtualIp = virtualIp && virtualAddress && virtualIp !== virtualAddress.address
    if (!port || (port === haproxy.port && !movesVirtualIp)) return []
    return `${bracket(virtualIp ?? host.address)}:${port}`
  })
  const old = [...new Set(endpoints.flat())]
  if (old.length)
    await agree(`Clients at ${listed(old)} will get no answer. Move to the endpoint in the inventory?`)
}

async function setUpHaproxy(run: Run, hosts: Host[]) {
  const { check, ensure, rolling } = run
  await ensure('Install HAProxy', hosts, () => [osPackage('haproxy', haproxyUnit)], { required: true })
  await rolling('Configure HAProxy', hosts, haproxySettings, haproxyService)
  await ensure('Start HAProxy', hosts, () => [unit(haproxyUnit), running(haproxyUnit)])
  await endDrains(run)
  await check(
    'Check that HAProxy sees a majority of members',
    lasting(run, () => hosts.map(backendsDown)),
  )
}

async function setUpKeepalived(run: Run, hosts: Host[], virtualIp: string) {
  const { cluster, check, ensure, rolling } = run
  const keepalivedService: Service = {
    verb: 'Reload keepalived on',
    unit: keepalivedUnit,
    files: [keepalivedConfig, keepalivedDropIn],
    isRunning: runsKeepalived,
    order: holdersLast,
    restart: () => sh`
      systemctl reload ${keepalivedUnit}
      wait_ready ${keepalivedUnit}
      until_vrrp_settles ${virtualIp}`,
    unavailable: () => waitFor(cluster, () => readFails(cluster, virtualIp)),
  }
  await ensure('Install keepalived', hosts, () => [osPackage('keepalived', keepalivedUnit)], {
    required: true,
  })
  // Required, because the example configuration of RHEL's package would claim other addresses.
  await rolling('Configure keepalived', hosts, keepalivedSettings, keepalivedService, { required: true })
  await ensure('Start keepalived', hosts, () => [unit(keepalivedUnit), running(keepalivedUnit)])
  await check(
    'Check that exactly one load balancer holds the virtual IP',
    lasting(run, () => notOneHolder(cluster)),
  )
}

/** An unmanaged keepalived stays. keepalived.conf is removed last, so a killed run resumes. */
async function removeKeepalived({ agree, change }: Run, hosts: Host[]) {
  const managed = await hostsWhere(hosts, configuredVirtualIp)
  if (!managed.length) return
  const virtualIps = listed([...new Set(await onAll(managed, configuredVirtualIp))].map(String))
  await agree(
    `Clients at ${virtualIps} will get no answer. The inventory has no virtualAddress. Remove the virtual IP?`,
  )
  await change(
    'Stop keepalived and remove the virtual IP',
    managed,
    host => host.change`
      disable_unit --now ${keepalivedUnit}
      forget_old ${keepalivedUnit}
      remove_file ${keepalivedCheckScript}
      remove_file ${keepalivedDropIn}
      reload_units
      remove_file ${keepalivedConfig}`,
  )
}

/** The problems that remain after a service had time to start. A dry run starts nothing, so it does not wait. */
function lasting({ cluster, options }: Run, problems: () => Problems) {
  return options.dryRun ? problems() : waitFor(cluster, problems)
}

/** A member acts as the client, because it has a certificate. Without a serving member there is nothing to test. */
async function readFails(cluster: Cluster, address: string) {
  const [client] = serving(await inspect(cluster))
  if (!client) return
  const read = sh`etcdctl_at ${url('http', address, cluster.haproxy.port)} get /etcd-runbooks/proof`
  const output = await client.output(
    sh`error=$(${read} 2>&1) && echo served || printf '%s\n' "$error" | tail -n 3`,
  )
  if (output === 'served') return
  return failed(`Clients are not served at ${address}`, {
    output,
    state: 'the load balancers keep their configuration',
    next: 'zx runbooks/status.ts',
  })
}

async function missingCheckCertificate(host: Host, state: ClusterState) {
  if (!checksUseTls(state) || (await checkCertificateHash(host))) return
  return refused(`${host.name} has no certificate for health checks`, {
    because: 'the members require a client certificate',
    next: 'zx runbooks/05-pki.ts   # then run this command again',
  })
}

async function missingOwnAddress(host: Host) {
  if (await interfaceWith(host, host.address)) return
  return failed(`${host.name} does not have its address ${host.address}`, {
    because: 'keepalived sends its VRRP advertisements from this address',
    state: 'nothing was changed',
    next: `correct the address of ${host.name} in the inventory`,
  })
}

async function notInCertificates({ members }: Cluster, virtualIp: string) {
  const uncovered = await hostsWhere(reachable(members), async member => {
    const certificate = inspectCertificate((await member.text(pair('server').certificate)) ?? '')
    return certificate && !certificate.sans.includes(`IP:${virtualIp}`)
  })
  if (!uncovered.length) return
  return refused(`Clients would refuse ${names(uncovered)} at ${virtualIp}`, {
    because: 'HAProxy passes TLS through, and the server certificates do not cover the virtual IP',
    next: 'zx runbooks/05-pki.ts   # reissues them without a restart; then run this command again',
  })
}
