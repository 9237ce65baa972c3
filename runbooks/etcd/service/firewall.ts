import { allProblems, failed, warning } from '../../../lib/errors/problem.ts'
import { noFile } from '../../../lib/resources/files.ts'
import { listeners } from '../../../lib/resources/network.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Service } from '../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { newAddress } from '../cluster/identity.ts'
import { inspect, inspectMembers, serving } from '../cluster/state.ts'
import { mayAcceptWrites } from '../cluster/writes.ts'
import { template } from '../config/template.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { firewallProgram, firewallRules, firewallUnit, firewallUnitFile } from '../inventory/paths.ts'
import { type OpenPort, openPorts } from '../network/firewall/open-ports.ts'
import { leaderLast, untilHealthy } from './restart.ts'

/** A machine without managed rules, and without the unit that loads them. */
export const noFirewall = ({ cluster }: Host): Resource[] => [
  noFile(firewallRules.nftables, { restarts: true }),
  noFile(firewallRules.ufw, { restarts: true }),
  noFile(firewallUnitFile),
  noFile(firewallProgram(cluster)),
]

/** The files that a rollback restores. */
export function firewallFiles(cluster: Cluster) {
  return [...Object.values(firewallRules), firewallUnitFile, firewallProgram(cluster)]
}

/** The change may remove the installed script, so the timer uses this copy. */
const SCRIPT_COPY = '/run/etcd-runbooks/etcd-firewall'
const STOP_TIMER = sh`systemctl stop etcd-firewall-rollback.timer 2>/dev/null || :`

/** ufw starts Python for each rule that it adds or deletes, so each old and each new rule gets a second. */
async function ufwSeconds(host: Host) {
  const { cluster, machine } = host
  // The longest time applies to all hosts, so one host's file must not delay each rollback without a limit.
  const old = Math.min(linesOf(await host.text(firewallRules.ufw)).length, 600)
  if (cluster.firewall.tool !== 'ufw') return old
  const sources = openPorts(cluster, machine).flatMap(({ from = [] }) => from)
  return old + sources.length + cluster.firewall.ssh.length
}

/** How the rules change: a timer rolls them back, unless etcd is healthy and new connections work. */
export async function firewallService(
  { cluster, agreeByName, report }: Run,
  hosts: Host[],
): Promise<Service> {
  const timeout = 20 + Math.max(0, ...(await onAll(hosts, ufwSeconds)))
  const rollbackSeconds = timeout + 10
  /** The connections of load balancers that failed before the change. The new rules are not their cause. */
  let failedBefore: string[] = []
  const servingOn = async (host: Host) =>
    serving(await inspect(cluster)).filter(({ machine }) => machine === host.machine)
  const ufwWarning =
    cluster.firewall.tool === 'ufw' ? ' This enables ufw, which by default blocks all other ports.' : ''
  return {
    verb: 'Load the firewall rules on',
    unit: firewallUnit,
    files: firewallFiles(cluster),
    timeout,
    isRunning: async () => true,
    order: async hosts => [
      ...hosts.filter(({ role }) => role === 'loadBalancer'),
      ...leaderLast(await inspectMembers(hosts.filter(({ role }) => role === 'member'))),
    ],
    confirm: hosts =>
      agreeByName(`Change the firewall of ${names(hosts)}, one host at a time.${ufwWarning}
Each host rolls back after ${rollbackSeconds} s, unless etcd is healthy and a new ssh login works.`),
    // No `blocked`: a repair needs new rules while a member is down, or accepts no writes. See docs/decisions/017.
    restart: async host => {
      if (!cluster.isPlan()) failedBefore = (await blockedPorts(host, true)).map(({ message }) => message)
      return sh`
        ${STOP_TIMER}
        systemctl reset-failed etcd-firewall-rollback.service 2>/dev/null || :
        cp "$SESSION"/${upload(template('etcd-firewall.sh'))} ${SCRIPT_COPY}
        systemd-run --quiet --unit=etcd-firewall-rollback --on-active=${rollbackSeconds} --timer-property=AccuracySec=100ms /bin/sh ${SCRIPT_COPY} rollback
        sh ${SCRIPT_COPY} load
        ${(await hostsWhere(await servingOn(host), mayAcceptWrites)).map(untilHealthy)}`
    },
    // No `waitFor`: a blocked port stays blocked, and the timer is running.
    unavailable: async host => {
      const problems = await allProblems((await host.testLogin()) ?? blockedPorts(host))
      const old = problems.filter(({ message }) => failedBefore.includes(message))
      await report(
        old.map(({ message }) => warning(message, { because: 'that also failed before this change' })),
      )
      return problems.filter(problem => !old.includes(problem))
    },
    rollbackTimer: {
      seconds: rollbackSeconds,
      cancel: sh`
        ${STOP_TIMER}
        require_not_rolled_back ${firewallUnit} ${rollbackSeconds}`,
    },
  }
}

/** Open connections survive a wrong rule until the next restart. So the other hosts test new connections. */
async function blockedPorts(host: Host, onlyWithLoadBalancer = false) {
  const { cluster, machine } = host
  const listening = (await listeners(host)).filter(({ address }) => !/^(127\.|\[::1\])/.test(address))
  const sources = ({ purpose }: OpenPort) =>
    reachable(purpose === 'peers' ? cluster.members : hostsOf(cluster))
      .filter(other => other.machine !== machine)
      .filter(({ role }) => !onlyWithLoadBalancer || purpose === 'HAProxy' || role === 'loadBalancer')
  // etcd opens a new address only with its restart.
  const member = (await inspect(cluster)).members.find(member => member.machine === machine)
  const isMoving = member && (await newAddress(member))
  const tests = openPorts(cluster, machine)
    .filter(({ purpose }) => !isMoving || purpose === 'HAProxy')
    .filter(({ purpose, port }) => purpose !== 'metrics' && listening.some(socket => socket.port === port))
    .flatMap(port => sources(port).map(source => cannotConnect(source, host, port)))
  return allProblems(tests)
}

async function cannotConnect(from: Host, to: Host, { purpose, address, port }: OpenPort) {
  if (await from.test(`timeout 5 bash -c ': </dev/tcp/${address}/${port}' || exit 1`)) return
  return failed(`${from.name} cannot connect to ${to.name} for ${purpose} (${address} port ${port})`, {
    output: `${from.name} may use a source address that is not in the inventory`,
  })
}
