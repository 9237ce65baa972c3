// Checks the hosts before anything changes. It sets host names and a firewall only if the inventory asks for them.
//
// By hand, check that:
//   1. Clients and load balancers reach port 2379 of each member, and the members reach each other on port 2380.
//      Both ports are free, and so is 2381, for metrics. A load balancer needs 2379 and 8404.
//   2. The clocks agree within half a second. A host whose clock is behind refuses new certificates.
//   3. The disk for the data is fast. Each write waits for an fsync, which should take less than 10 ms.
//
// Inventory defaults: `etcd: { clientPort: 2379, peerPort: 2380, metricsPort: 2381 }`, `firewall: { tool: off }`
// docs/runbooks/00-preflight.md has the other checks.

import { allProblems, runbookCommand, stopIf } from '../lib/errors/problem.ts'
import { file } from '../lib/resources/files.ts'
import { osPackage } from '../lib/resources/packages.ts'
import { running } from '../lib/resources/systemd.ts'
import { compare } from '../lib/steps/ensure.ts'
import { type Host, hostsWhere, onAll, reachable } from '../lib/steps/host.ts'
import { hasUnverifiedChange } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { bytes } from '../lib/util/text.ts'
import { driftOfSharedServices } from './07-haproxy.ts'
import { missingCopyProgram } from './etcd/backup/copy.ts'
import { invalidSchedule } from './etcd/backup/schedule.ts'
import { conflictingSettings } from './etcd/cluster/conflicting-settings.ts'
import { backupsHang, volumesOf } from './etcd/cluster/disk-space.ts'
import { quotaTooSmall } from './etcd/cluster/quota.ts'
import { inspect, isMember, membersOf } from './etcd/cluster/state.ts'
import { template } from './etcd/config/template.ts'
import { formatOffset } from './etcd/health/preflight/clock.ts'
import { fsyncMs } from './etcd/health/preflight/disks.ts'
import { findingsOn, type HostProblem, notices, refusal, warnings } from './etcd/health/preflight/findings.ts'
import { osRelease } from './etcd/health/preflight/operating-system.ts'
import { oldLocalRestic, oldResticOn } from './etcd/health/preflight/packages.ts'
import { mustJoinFirst } from './etcd/health/recovery.ts'
import {
  firewallProgram,
  firewallRules,
  firewallUnit,
  firewallUnitFile,
  moveMarker,
} from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { firewallSettings } from './etcd/network/firewall/firewall.ts'
import { withoutKeptFirewalls } from './etcd/network/firewall/kept.ts'
import { hasHaproxy } from './etcd/network/haproxy.ts'
import { hostname, hostsEntries, leftoverHostsEntries, noHostsEntries } from './etcd/network/hostnames.ts'
import { virtualIpInUse } from './etcd/network/virtual-ip.ts'
import { firewallFiles, firewallService, noFirewall } from './etcd/service/firewall.ts'

type Variables = { membersWillStart?: boolean }

export default runbook(
  import.meta,
  {
    title: 'Preflight',
    summary: 'Check the hosts; set names and firewall',
    traits: {
      appliesInventory: 'part',
      usesNewRelease: 'always',
      leadsSetUp: 'before-start',
      explainsWarnings: true,
    },
    extraCommonOptions: ['confirm-cluster'],
    examples: [
      'zx runbooks/00-preflight.ts            # check all hosts',
      'zx runbooks/00-preflight.ts --verbose  # show the table even without findings',
      'zx runbooks/00-preflight.ts --dry-run  # change nothing; skip the fsync test',
      'zx runbooks/00-preflight.ts --confirm-cluster demo  # change the firewall without a question',
    ],
    next: [runbookCommand('01-install'), 'or run all runbooks in order:', runbookCommand('all')],
    prefetch,
  },
  async (run, { membersWillStart }: Variables = {}) => {
    const { cluster, check } = run

    const state = await inspect(cluster)
    await checkHosts(run, reachable([...membersOf(state, run.members), ...run.loadBalancers]))
    await check('Check that every member has joined the cluster', membersWillStart && mustJoinFirst(state))
    await check('Check that the database fits the quota', quotaTooSmall(state))
    const resticProblems = reachable(run.members).map(oldResticOn)
    await stopIf(oldLocalRestic(cluster), resticProblems)
    await run.report(resticProblems, missingCopyProgram(run.members))

    await setNamesAndFirewall(run)
  },
)

export async function setNamesAndFirewall(run: Run) {
  const { cluster, ensure } = run
  const hosts = reachable(run.hosts)
  // A member and a load balancer can share a machine.
  const machines = hosts.filter(host => host === hosts.find(({ machine }) => machine === host.machine))

  // /etc/hosts comes first, so a machine can always resolve its own name.
  if (cluster.hostsFile) await ensure("Write the cluster's names to /etc/hosts", machines, hostsEntries)
  const withOldNames = cluster.hostsFile ? [] : await hostsWhere(machines, noHostsEntries)
  if (cluster.hostsFile === false)
    await ensure("Remove the cluster's names from /etc/hosts", withOldNames, () => [noHostsEntries])
  else await run.report(leftoverHostsEntries(withOldNames))
  const named = hosts.filter(host => host.hostname)
  await ensure('Set the host names', named, host => hostname(host.hostname!))

  const changing = await withoutKeptFirewalls(run, machines)
  if (cluster.firewall.tool !== 'off') return setUpFirewall(run, changing, cluster.firewall.tool)
  const hasRules = async (host: Host) =>
    (await compare(host, noFirewall(host))).length || hasUnverifiedChange(host, firewallUnit)
  const withRules = await hostsWhere(changing, hasRules)
  await run.rolling(
    'Remove the managed firewall rules',
    withRules,
    noFirewall,
    await firewallService(run, withRules),
  )
}

/** Whether this runbook would give the host its names, or its first firewall rules. */
export async function lacksNamesOrFirewall(host: Host) {
  const { hostsFile, firewall } = host.cluster
  const names = [...(hostsFile ? hostsEntries(host) : []), ...(host.hostname ? hostname(host.hostname) : [])]
  if ((await compare(host, names)).length) return true
  return firewall.tool !== 'off' && !(await host.file(firewallRules[firewall.tool]))
}

/** Caches what later checks and steps read. This saves two round trips. */
function prefetch({ cluster, hosts, members, loadBalancers }: Run) {
  const readFiles = (host: Host) => {
    const texts = ['/etc/hosts', moveMarker, ...firewallFiles(cluster)].map(host.text)
    return [...texts, host.file('/etc/hosts'), hasUnverifiedChange(host, firewallUnit)]
  }
  // The test of the disk writes a file, so it waits for the guards.
  const readFindings = async () => {
    const inspected = reachable([...membersOf(await inspect(cluster), members), ...loadBalancers])
    return Promise.all([findingsOn(inspected, { dryRun: true }), laterFailure(inspected)])
  }
  return Promise.allSettled([
    ...reachable(hosts).flatMap(readFiles),
    ...reachable(members).map(member => backupsHang(member)),
    readFindings(),
    ...reachable(loadBalancers).map(hasHaproxy),
  ])
}

async function checkHosts({ options, check, table }: Run, hosts: Host[]) {
  const [findings, later] = await Promise.all([
    findingsOn(hosts, options),
    laterFailure(hosts, options.adopt),
  ])
  if (options.verbose || findings.some(({ problem }) => problem.level !== 'info'))
    table({
      columns: ['host', 'system', 'clock', 'disk', 'finding'],
      rows: (await onAll(hosts, host => tableRows(host, findings, options.dryRun))).flat(),
      optional: ['system', 'clock'],
    })
  await check(
    'Check names, addresses, clocks, ports and disks',
    warnings(findings),
    options.verbose && notices(findings),
    refusal(findings) ?? later,
  )
}

/** The first error that would stop 04-cluster, 07-haproxy or 08-backup. They print their own warnings. */
async function laterFailure(hosts: Host[], adopt = false) {
  const problems = await allProblems(
    hosts.map(host => {
      if (isMember(host)) return [conflictingSettings([host]), invalidSchedule(host)]
      const { virtualAddress } = host.cluster
      return [
        virtualAddress && virtualIpInUse(host, virtualAddress.address),
        !adopt && unmanagedServices(host),
      ]
    }),
  )
  return problems.find(({ level }) => level === 'fail')
}

async function unmanagedServices(host: Host) {
  return (await driftOfSharedServices(host)).changes.map(change => change.refusalWithoutAdopt)
}

async function tableRows(host: Host, findings: HostProblem[], dryRun?: boolean) {
  const { name, version } = await osRelease(host)
  const { offsetMs } = await host.clock()
  const [volume] = await volumesOf(host)
  const fsync = isMember(host) && !dryRun ? await fsyncMs(host) : undefined
  const system = `${name.split(/[ /]/)[0]} ${version}`.trim()
  const disk = [volume && `${bytes(volume.free)} free`, fsync && `fsync ${fsync.toFixed(1)} ms`]
  const [first = '–', ...more] = findings
    .filter(finding => finding.host === host.name)
    .map(({ problem }) => problem.message)
  return [
    [host.name, system, formatOffset(offsetMs), disk.filter(Boolean).join(', '), first],
    ...more.map(message => ['', '', '', '', message]),
  ]
}

async function setUpFirewall(run: Run, machines: Host[], tool: 'nftables' | 'ufw') {
  const { cluster, ensure, rolling } = run
  // This unit rolls back unverified rules after a power cut.
  await ensure(`Install ${tool} and ${firewallUnit}`, machines, () => [
    osPackage(tool),
    file(firewallProgram(cluster), template('etcd-firewall.sh'), { mode: '0755' }),
    file(
      firewallUnitFile,
      template('etcd-firewall.service', { cluster: cluster.name, program: firewallProgram(cluster) }),
    ),
    running(firewallUnit, sh`systemctl enable --now etcd-firewall.service --no-block`),
  ])
  await rolling(
    'Load the firewall rules',
    machines,
    host => firewallSettings(host, tool),
    await firewallService(run, machines),
  )
}
