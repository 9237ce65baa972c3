import { runbookCommand } from '../../../lib/errors/advice.ts'
import {
  allProblems,
  failed,
  NO_CHANGE,
  NOT_SET_UP,
  type Problems,
  refused,
  stopIf,
} from '../../../lib/errors/problem.ts'
import { interfaceWith } from '../../../lib/resources/network.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import type { Drift } from '../../../lib/steps/ensure.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { listedFew, names } from '../../../lib/util/text.ts'
import { type ClusterState, inspect, type Member, serving } from '../../etcd/cluster/state.ts'
import { refusal } from '../../etcd/health/preflight/findings.ts'
import { oldPackages } from '../../etcd/health/preflight/packages.ts'
import { isEmpty } from '../../etcd/health/recovery.ts'
import { url } from '../../etcd/inventory/formats.ts'
import {
  backupService,
  balancerSsl,
  haproxyConfig,
  keepalivedConfig,
  pair,
} from '../../etcd/inventory/paths.ts'
import { readErrors } from '../../etcd/network/client-reads.ts'
import { closedPorts } from '../../etcd/network/closed-ports.ts'
import { installedRules } from '../../etcd/network/firewall/in-use.ts'
import { backendsDown, configuredPort, hasHaproxy, oldWorkers } from '../../etcd/network/haproxy.ts'
import { checksUseTls } from '../../etcd/network/haproxy-config.ts'
import { standbyFirst, virtualIpInUse, virtualIpNotOnOneHost } from '../../etcd/network/virtual-ip.ts'
import { inspectCertificate } from '../../etcd/pki/certificate.ts'

/** A new load balancer opens a port to the cluster. But a machine that gets a new member may also get its HAProxy. */
export async function wouldInstallHaproxy(run: Run) {
  const { traits, cluster, loadBalancers } = run
  const fresh = await hostsWhere(reachable(loadBalancers), async host => !(await hasHaproxy(host)))
  // 11-members installs the backup service last, so a member without it may be from an interrupted run.
  const isNew = async (member: Member) =>
    isEmpty(member) || (traits.changesMembers && !(await member.file(`/etc/systemd/system/${backupService}`)))
  if (!fresh.length) return
  const joining = await hostsWhere(reachable((await inspect(cluster)).members), isNew)
  const added = fresh.filter(host => !joining.some(({ machine }) => machine === host.machine))
  if (!added.length) return
  return refused(`${run.name} would also set up HAProxy on ${names(added)}`, {
    because: 'that opens a new port to the cluster',
    next: [
      `remove ${names(added)} from loadBalancers, and run the same command again. Afterwards, undo that edit and run:`,
      runbookCommand('all'),
    ],
  })
}

/** The --yes of an upgrade, a rotation or a change of members does not agree to the end of another service. */
export function wouldEndOtherServices(run: Run, driftOf: (host: Host) => Promise<Drift>) {
  return reachable(run.loadBalancers).map(async host => {
    const { changes } = await driftOf(host)
    const change = changes.find(({ losses, refusalWithoutAdopt }) => losses && !refusalWithoutAdopt)
    const loss = change?.losses?.[0]
    if (!loss) return
    const [path, unit] = change.resource.endsWith(haproxyConfig)
      ? [haproxyConfig, 'haproxy']
      : [keepalivedConfig, 'keepalived']
    return refused(`${run.name} would also remove ${listedFew(loss.items)} from ${host.name}`, {
      because: 'that is in a managed file, but not in its template',
      // 07-haproxy refuses to run while the inventory has another version or other members.
      next: [
        `${loss.instead}.`,
        `Otherwise delete its lines from ${path} on ${host.name}, and reload:`,
        onHost(host, `systemctl reload ${unit}`),
        'In both cases, run the same command again.',
      ],
    })
  })
}

/** ufw would block a new haproxy.port, and nftables would not filter it. A new load balancer has no rules at all. */
export function portWithoutFirewall({ cluster: { haproxy, firewall }, loadBalancers }: Run) {
  return reachable(loadBalancers).map(async host => {
    const [port, rules] = await Promise.all([configuredPort(host), installedRules(host)])
    if (port === haproxy.port || new RegExp(` ${haproxy.port}[ /].*HAProxy`).test(rules)) return
    if (!rules && (port || firewall.tool === 'off')) return
    return refused(`The firewall of ${host.name} has no rule for haproxy.port ${haproxy.port} yet`, {
      state: NO_CHANGE,
      next: runbookCommand('all'),
    })
  })
}

/** The problems that remain after a service had time to start. A dry run starts nothing, so it does not wait. */
export function retryDuringStartup({ cluster, options }: Run, problems: () => Problems) {
  return options.dryRun ? problems() : waitFor(cluster, problems)
}

export async function waitForMajorityOfBackends(run: Run, hosts: Host[]) {
  const problems = retryDuringStartup(run, () => hosts.map(backendsDown))
  await run.check('Check that HAProxy sees a majority of members', problems)
}

/** A worker that started without `hard-stop-after` keeps its clients for ever. Only a wait shows which worker that is. */
export async function endOldWorkers(run: Run, hosts: Host[]) {
  const isEnding = async (host: Host) =>
    (await oldWorkers(host)) === 'ending' &&
    failed(`The old HAProxy worker on ${host.name} still has clients`)
  await retryDuringStartup(run, () => hosts.map(isEnding))
  const affected = await hostsWhere(hosts, async host => (await oldWorkers(host)) === 'stays')
  for (const host of await standbyFirst(affected))
    await run.change(
      `Move the clients of ${host.name} to its current HAProxy worker`,
      [host],
      () => host.change`kill_old_workers haproxy.service`,
    )
}

/** Without a serving member there is nothing to test. */
export async function readFails(cluster: Cluster, address: string) {
  const [client] = serving(await inspect(cluster))
  if (!client) return
  const [output] = await readErrors(client, [url('http', address, cluster.haproxy.port)])
  if (!output) return
  return failed(`Clients are not served at ${address}`, {
    output,
    state: 'the load balancers keep their configuration',
    next: runbookCommand('status'),
  })
}

/** Like `readFails` at the load balancer's own address, but it names a firewall. */
export async function servesNoClients(host: Host) {
  const problem = await readFails(host.cluster, host.address)
  const [client] = serving(await inspect(host.cluster))
  const [closed] = problem && client ? await closedPorts(client, [host]) : []
  if (!closed) return problem
  return failed(`Port ${closed.ports} of ${host.name} is not reachable`, {
    because: `${closed.from.name} cannot connect to it`,
    state: problem!.details.state,
    next: ['open the port, then run the same command again.', closed.next],
  })
}

async function missingCheckCertificate(host: Host, state: ClusterState) {
  const [ca, bundle] = await Promise.all([host.text(balancerSsl.ca), host.file(balancerSsl.check)])
  if (!checksUseTls(state) || (ca && bundle?.size)) return
  return refused(`${host.name} has no certificate for health checks`, {
    kind: NOT_SET_UP,
    because: 'the members require a client certificate',
    next: ['issue them, then run the same command again:', runbookCommand('05-pki')],
  })
}

async function missingOwnAddress(host: Host) {
  if (await interfaceWith(host, host.address)) return
  return failed(`${host.name} does not have its address ${host.address}`, {
    because: 'keepalived sends its VRRP advertisements from this address',
    state: NO_CHANGE,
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
    next: ['reissue them without a restart, then run the same command again:', runbookCommand('05-pki')],
  })
}

export async function checkLoadBalancers({ cluster, check }: Run, hosts: Host[]) {
  const state = await inspect(cluster)
  const old = await onAll(hosts, async host =>
    (await allProblems(oldPackages(host))).map(problem => ({ host: host.name, problem })),
  )
  await check('Check the versions of the packages', refusal(old.flat()))
  const virtualIp = cluster.virtualAddress?.address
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
}

/** Runs only after a change. */
export async function testLoadBalancers({ cluster, verify }: Run, hosts: Host[]) {
  const virtualIp = cluster.virtualAddress?.address
  await verify('Read a key through each load balancer', hosts, host =>
    stopIf(waitFor(cluster, () => servesNoClients(host))),
  )
  if (virtualIp)
    await verify('Read a key at the virtual IP', hosts, async host => {
      await stopIf(waitFor(cluster, () => readFails(cluster, virtualIp)))
      await host.change`until_vrrp_settles ${virtualIp}`
      await stopIf(waitFor(cluster, () => virtualIpNotOnOneHost(cluster)))
    })
}
