import { paste, runbookCommand } from '../../../lib/errors/advice.ts'
import {
  allProblems,
  type Details,
  firstFailure,
  type Problem,
  type Problems,
  refused,
  warning,
} from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import { packageManager } from '../../../lib/resources/packages.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asName } from '../../../lib/steps/answers.ts'
import { BOOT_ID } from '../../../lib/steps/boot.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { hasUnverifiedChange } from '../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { linesOf, listed, names } from '../../../lib/util/text.ts'
import { clientsOf } from '../../etcd/clients/endpoints.ts'
import { askPrograms } from '../../etcd/clients/programs/index.ts'
import { inspectMember } from '../../etcd/cluster/state.ts'
import { notServing } from '../../etcd/cluster/writes.ts'
import { diskProblems, NEXT_BOOT } from '../../etcd/health/preflight/disks.ts'
import { serviceProblems } from '../../etcd/health/preflight/services.ts'
import { readPackages } from '../../etcd/install/packages.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'
import { firewallUnit, haproxyUnit, keepalivedUnit, UNIT } from '../../etcd/inventory/paths.ts'
import { lastBackend } from '../../etcd/network/drain.ts'
import { backendsDown } from '../../etcd/network/haproxy.ts'
import { testOnLoadBalancer, testOnMember } from '../../etcd/service/certificate-test.ts'
import { cannotRestart, quorumWouldBeLost } from '../../etcd/service/restart-checks.ts'
import { bootProblems, brokenBootFile } from './boot.ts'
import { hostsOn, rolesOf } from './machine.ts'

const STATUS = runbookCommand('status')

/** The first reason why this machine must not go down now. */
export const cannotReboot = async (run: Run<'upgrade'>, machine: Host): Promise<Problem | undefined> => {
  const { allowDowntime, own } = run.options
  const { loadBalancer } = rolesOf(machine)
  const member = machine.role === 'member' && (await inspectMember(machine))
  return firstFailure(
    isOwnMachine(run, machine),
    reachable(hostsOf(run.cluster)).map(isShuttingDown),
    member && quorumWouldBeLost(member, allowDowntime, `Not rebooting ${machine.name}`),
    otherHostDown(run, machine),
    hostsOn(machine).map(wouldNotStart),
    asRefusals(machine, bootProblems(machine)),
    member && [cannotRestart(member, allowDowntime), own.has('upgrade') && etcdNotHeld(member)],
    !allowDowntime && [
      runsPrimary(run, machine),
      member && lastBackend(member, `Not rebooting ${machine.name}`),
      loadBalancer && cutsOffClients(loadBalancer),
    ],
  )
}

/** A machine may not boot with a half-installed kernel or boot loader. */
export const unfinishedPackageUpgrade = async (machine: Host): Promise<Problem | undefined> => {
  const [manager, packages] = await Promise.all([
    machine.output('running_package_manager'),
    machine.output('unfinished_packages'),
  ])
  if (manager)
    return notRebooting(machine, `${manager} is changing packages`, {
      next: 'wait until it has finished, then run the same command again',
    })
  if (!packages) return firstFailure(asRefusals(machine, brokenBootFile(machine)))
  const isApt = (await packageManager(machine)) === 'apt'
  return notRebooting(machine, `these packages are not fully installed: ${listed(linesOf(packages))}`, {
    because: 'the machine may not boot after a failed upgrade',
    next: [
      'finish the upgrade, then run the same command again:',
      onHost(machine, isApt ? 'dpkg --force-confold --configure -a' : 'dnf -y remove --duplicates'),
    ],
  })
}

/** A warning that an upgrade leaves out some updates. */
export const keptBack = async (machine: Host): Promise<Problem | undefined> => {
  const packages = linesOf(await machine.output('kept_back_packages'))
  if (!packages.length) return
  const valid = packages.filter(name => name === asName(name))
  return warning(`apt does not upgrade ${listed(packages)} on ${machine.name}`, {
    next: [
      'to see what their upgrade needs:',
      onHost(machine, `apt-get --simulate install ${valid.join(' ')}`),
    ],
  })
}

/** A member or a load balancer does not serve clients. */
export const hostDown = async (host: Host): Promise<Problem | undefined> => {
  if (host.role === 'member') return notServing(await inspectMember(host))
  const stopped = unitsOf(host).map(
    async unit =>
      (await host.unit(unit)).ActiveState !== 'active' &&
      refused(`${unit} is not running on ${host.name}`, { next: runbookCommand('07-haproxy') }),
  )
  return firstFailure(stopped, backendsDown(host))
}

/** Warnings about the clients of a load balancer whose address no other load balancer takes over. */
export const clientOutage = async (machine: Host): Promise<Problems[] | undefined> => {
  const { loadBalancer } = rolesOf(machine)
  if (!loadBalancer) return
  const hasStandby = (await standbysOf(loadBalancer)).length > 0
  if (hasStandby && machine.cluster.virtualAddress) return
  const { name } = loadBalancer
  const effect = hasStandby
    ? `Clients that use only ${name} get no answer while it reboots`
    : `${name} is the only load balancer. Its clients get no answer while it reboots`
  return [
    warning(`${effect}. Connected now: ${listed(await clientsOf(loadBalancer)) || 'none'}`),
    !hasStandby && (await cutOffRisks(loadBalancer)).filter(({ level }) => level === 'warn'),
  ]
}

/** The other load balancers that serve. */
export const standbysOf = (host: Host): Promise<Host[]> =>
  hostsWhere(reachable(host.cluster.loadBalancers), async other => other !== host && !(await hostDown(other)))

const unitsOf = ({ role, cluster }: Host) =>
  role === 'member' ? [UNIT] : [haproxyUnit, ...(cluster.virtualAddress ? [keepalivedUnit] : [])]

const notRebooting = ({ name }: Host, reason: string, details: Details) =>
  refused(`Not rebooting ${name}: ${reason}.`, { ...details, state: `${name} was not rebooted` })

const asRefusals = async (host: Host, problems: Problems) =>
  (await allProblems(problems)).map(({ message, details }) => notRebooting(host, message, details))

const otherHosts = ({ hosts }: Run, { machine }: Host) => hosts.filter(host => host.machine !== machine)

/** The last lines of `next`, if the run has another machine. */
const leaveOut = (run: Run, host: Host) => {
  const others = otherHosts(run, host).map(({ name }) => name)
  return others.length > 0 && [`To leave out ${host.name}, add:`, paste(`--limit ${others}`)]
}

/** A Docker container has the boot ID of its host, so this also detects a run in a container. */
const isOwnMachine = async (run: Run, machine: Host) =>
  (await machine.text(BOOT_ID)) === textOf(BOOT_ID) &&
  notRebooting(machine, 'this command runs on it', {
    because: 'the run would end, and could not check the cluster afterwards',
    next: ['run the command on another machine.', leaveOut(run, machine)],
  })

/** etcd can still serve while systemd stops other units, for example after a killed run. */
const isShuttingDown = async (host: Host) =>
  (await host.output('systemctl show -p SystemState --value')) === 'stopping' &&
  refused(`${host.name} is shutting down`, { next: 'wait until it is back, then run the same command again' })

const otherHostDown = (run: Run, machine: Host) =>
  otherHosts(run, machine).map(async host => {
    const problem = await hostDown(host)
    if (!problem) return
    return notRebooting(machine, `${host.name} is not healthy`, {
      because: problem.message,
      next: [problem.details.next, leaveOut(run, host)],
    })
  })

const wouldNotStart = (host: Host): Problems => [
  preflightFindings(host),
  [...unitsOf(host), firewallUnit, testOnMember.unit, testOnLoadBalancer.unit].map(
    async unit =>
      (await hasUnverifiedChange(host, unit)) &&
      notRebooting(host, `the last change of ${unit} is not verified`, {
        because: 'a run was interrupted, and the unit may not start with its new files',
        next: ['run the interrupted command again, or:', runbookCommand('all')],
      }),
  ),
  unitsOf(host).map(
    async unit =>
      (await host.unit(unit)).UnitFileState !== 'enabled' &&
      notRebooting(host, `${unit} is not enabled`, {
        because: 'the unit would not start at boot',
        next: onHost(host, `systemctl enable ${unit}`),
      }),
  ),
]

/** Some of these are only warnings in 00-preflight, because they do no harm until a reboot. */
const preflightFindings = async (host: Host) => {
  const inspected = host.role === 'member' ? await inspectMember(host) : host
  const services = (await allProblems(serviceProblems(inspected))).filter(({ level }) => level !== 'info')
  const disks = (await allProblems(diskProblems(inspected))).filter(({ kind }) => kind === NEXT_BOOT)
  return asRefusals(host, [services, disks])
}

const etcdNotHeld = async (member: Host) => {
  if (member.cluster.install.from !== 'package') return
  const unheld = (await readPackages(member)).packages.filter(({ isHeld }) => !isHeld)
  if (!unheld.length) return
  return refused(`--upgrade could change the version of etcd on ${member.name}`, {
    because: `these packages are not held: ${names(unheld)}`,
    next: ['hold them:', runbookCommand('01-install')],
  })
}

const rebootRisks = (machine: Host) => askPrograms(({ rebootRisk }) => rebootRisk?.(machine))

/** A pause would keep a primary from being replaced. Only --allow-downtime reboots its machine. */
export const mayProtectClients = async ({ options }: Run, machines: Host[]): Promise<boolean> =>
  !options.allowDowntime || !(await Promise.all(machines.map(rebootRisks))).flat().length

const runsPrimary = async (run: Run, machine: Host) =>
  (await rebootRisks(machine)).map(({ message, details }) =>
    notRebooting(machine, message, {
      next: ['reboot the other machines first.', leaveOut(run, machine), details.next],
    }),
  )

/** What the programs that are connected to this load balancer lose without it. */
const cutOffRisks = async (host: Host) => {
  const clients = await clientsOf(host)
  return clients.length ? askPrograms(({ cutOffRisk }) => cutOffRisk?.(host.cluster, clients)) : []
}

/** The other load balancers are down, or a client needs the only load balancer. */
const cutsOffClients = async (host: Host) => {
  if ((await standbysOf(host)).length || (await hostDown(host))) return
  if (host.cluster.loadBalancers.length > 1)
    return notRebooting(host, 'no other load balancer serves', {
      next: ['accept an outage with --allow-downtime, or repair another load balancer first:', STATUS],
    })

  const risk = await firstFailure(cutOffRisks(host))
  return (
    risk &&
    notRebooting(host, risk.message, { ...risk.details, because: `${host.name} is the only load balancer` })
  )
}
