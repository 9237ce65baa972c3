import { type Options, seconds } from '../lib/cli/options.ts'
import { EXIT } from '../lib/errors/exit-codes.ts'
import {
  allProblems,
  failed,
  firstFailure,
  notice,
  runbookCommand,
  stopIf,
  warning,
} from '../lib/errors/problem.ts'
import {
  APT_UNATTENDED,
  APT_UPDATE,
  PACKAGE_TIMEOUT,
  packageManager,
  pendingUpgrades,
} from '../lib/resources/packages.ts'
import { showLog } from '../lib/ssh/arguments.ts'
import { BOOT_ID } from '../lib/steps/boot.ts'
import { type Host, hostsWhere } from '../lib/steps/host.ts'
import type { DrainedWork } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh, withCleanup } from '../lib/steps/script.ts'
import { waitFor } from '../lib/steps/wait.ts'
import { count, names } from '../lib/util/text.ts'
import { awaitLocalClients, recordLocalClients, unverifiedClients } from './etcd/clients/local-clients.ts'
import { endProtections, PROGRAMS } from './etcd/clients/programs/index.ts'
import { dependentsOn } from './etcd/cluster/dependent-units.ts'
import { inspectMember } from './etcd/cluster/state.ts'
import { dataTimeout } from './etcd/inventory/data-timeout.ts'
import { rebootMarker } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { endDrains, undrain } from './etcd/network/drain.ts'
import { pendingClientEndpoint } from './etcd/network/old-endpoints.ts'
import { holdsVirtualIp, virtualIpNotOnOneHost } from './etcd/network/virtual-ip.ts'
import { etcdService, untilHealthy, whileOthersServe } from './etcd/service/restart.ts'
import { notConnected } from './etcd/service/restart-checks.ts'
import { harmOfStop, recheckHarm } from './etcd/service/stop-harm.ts'
import {
  cannotReboot,
  clientOutage,
  hostDown,
  keptBack,
  mayProtectClients,
  standbysOf,
  unfinishedPackageUpgrade,
} from './tasks/18-reboot/checks.ts'
import {
  hostsOn,
  machinesInOrder,
  markTurn,
  needsReboot,
  rolesOf,
  wasRebooted,
} from './tasks/18-reboot/machine.ts'

/** Seconds. */
const UPGRADE_TIMEOUT = 3600
const SERVICE_TIMEOUT = 120

/** A source that apt cannot reach is an error, because it may have the security updates. */
const REFRESH = {
  apt: sh`${APT_UPDATE} -o APT::Update::Error-Mode=any`,
  dnf: sh`dnf -y -q --refresh makecache >&2`,
}
/** dpkg finishes an interrupted upgrade. A new kernel is a new package. Unlike dist-upgrade, this removes no package. */
const UPGRADE = {
  apt: sh`
    ${APT_UNATTENDED}
    retry_if_locked dpkg --force-confold --configure -a || :
    retry_if_locked apt-get upgrade -qq -y --with-new-pkgs -o Dpkg::Options::=--force-confold`,
  dnf: sh`dnf -y -q upgrade >&2`,
}

export default runbook(
  import.meta,
  {
    title: 'Reboot',
    summary: 'Update and reboot one machine at a time',
    options: {
      upgrade: 'first upgrade all packages except etcd',
      'if-needed': 'reboot only machines whose updates need it',
      'boot-timeout 15m': 'wait this long for each machine to boot',
    },
    extraCommonOptions: ['allow-downtime'],
    examples: [
      'zx runbooks/18-reboot.ts --dry-run              # show the order',
      'zx runbooks/18-reboot.ts --upgrade --if-needed  # install updates',
      'zx runbooks/18-reboot.ts --limit etcd2          # reboot one machine',
    ],
    next: runbookCommand('status'),
    // A reboot drains and checks each host at its endpoint in the inventory.
    guardWhenRunDirectly: ({ cluster }) => pendingClientEndpoint(cluster),
    prepare: (_, options) => bootTimeout(options),
  },
  async run => {
    const { cluster, options, change, report } = run

    const machines = await machinesInOrder(run.hosts)

    // An interrupted run may not have verified its last machine.
    const [rebooted, withClients] = await Promise.all([
      hostsWhere(machines, wasRebooted),
      hostsWhere(machines, async machine => (await unverifiedClients(machine)).length),
    ])
    if (rebooted.length) await report(notice(`An interrupted run has already rebooted ${names(rebooted)}`))
    await endDrains({ ...run, loadBalancers: cluster.loadBalancers })
    await change(
      'Wait until the rebooted machines are healthy',
      [...new Set([...rebooted, ...withClients])],
      machine => returnToService(run, machine),
      { notes: [] },
    )
    await awaitPrograms(run)

    const outdated = options.own.has('upgrade') ? await findUpgrades(run, machines) : []
    const isDue = (machine: Host) =>
      options.own.has('if-needed')
        ? needsReboot(machine)
        : outdated.includes(machine) || !rebooted.includes(machine)
    const planned = await hostsWhere(
      machines,
      async machine => (await isDue(machine)) || outdated.includes(machine),
    )
    if (planned.length) await checkAndAsk(run, planned, outdated)
    else await report(notice('No machine needs a reboot'))

    for (const machine of planned) {
      if (outdated.includes(machine)) await upgrade(run, machine)
      if (await isDue(machine)) await reboot(run, machine)
      await awaitPrograms(run)
    }

    const marked = options.dryRun
      ? planned
      : await hostsWhere(machines, machine => planned.includes(machine) || machine.file(rebootMarker))
    await change('Remove the marker files', marked, machine => machine.change`remove_file ${rebootMarker}`, {
      notes: [],
    })
  },
)

function bootTimeout({ own }: Options<'boot-timeout'>) {
  return seconds(own.get('boot-timeout') ?? '15m', 'boot-timeout')
}

/** Returns the machines that have packages to upgrade. */
async function findUpgrades({ options, change, report }: Run, machines: Host[]) {
  const timeout = PACKAGE_TIMEOUT
  if (options.dryRun)
    await report(notice('A dry run reads the cached package lists. The real run may upgrade and reboot more'))
  else
    await change(
      'Refresh the package lists',
      machines,
      async machine => machine.change({ timeout })`${REFRESH[await packageManager(machine)]}`,
      { timeout, notes: [] },
    )
  await report(machines.map(keptBack))
  return hostsWhere(machines, async machine => (await pendingUpgrades(machine)).length)
}

async function checkAndAsk(run: Run<'upgrade'>, machines: Host[], outdated: Host[]) {
  const { options, check, report, agree } = run
  const members = machines.filter(({ role }) => role === 'member')

  await check(
    'Check that each machine can reboot',
    // Members come first, because a loss of quorum is the most important reason.
    firstFailure(
      [...new Set([...members, ...machines])].map(machine => cannotReboot(run, machine)),
      // An upgrade can finish a failed upgrade.
      machines.filter(machine => !outdated.includes(machine)).map(unfinishedPackageUpgrade),
    ),
  )
  if (members.length) await etcdService(run).diagnose?.()

  const outages = await allProblems(machines.map(clientOutage))
  const effects = (
    await Promise.all(PROGRAMS.map(one => one.rebootEffects?.(run.cluster, machines) ?? []))
  ).flat()
  const harm = harmOfStop(run, machines.flatMap(hostsOn), { pauses: await mayProtectClients(run, machines) })
  await run.checkRealRun(
    'Check the effect on clients',
    harm,
    outages,
    effects.map(effect => warning(effect)),
  )
  await report(notice(`order: ${names(machines)}; one at a time, each verified before the next`))
  const effect = outages.length
    ? 'Clients of a load balancer get no answer while it reboots.'
    : 'Clients reconnect.'
  const action = options.own.has('upgrade') ? 'Upgrade and reboot' : 'Reboot'
  await agree([effect, ...effects, `${action} ${names(machines)}, one at a time?`].join(' '))
}

async function upgrade(run: Run<'upgrade'>, machine: Host) {
  const { name } = machine
  const packages = await pendingUpgrades(machine)
  const notes = [
    { host: name, what: count(packages.length, 'package'), how: `upgrade ${packages.join(', ')}` },
  ]
  const timeout = UPGRADE_TIMEOUT
  const state = `${name} may be partly upgraded, and was not rebooted. Later machines are unchanged`
  // A daemon that a package starts must not inherit the lock, which is descriptor 9.
  const work = async () => machine.change({ timeout, state })`
    exec 9>&-
    umask 022
    ${UPGRADE[await packageManager(machine)]}
    sync -f / /etc /usr /var`
  await run.change(
    `Upgrade the packages of ${name}`,
    [machine],
    () => whileOutOfService(run, machine, work),
    {
      timeout,
      notes,
    },
  )
}

async function reboot(run: Run<'upgrade' | 'boot-timeout'>, machine: Host) {
  const timeout = bootTimeout(run.options)
  const work = async () => {
    await stopIf(waitFor(run.cluster, () => unfinishedPackageUpgrade(machine)))
    const oldBoot = await machine.text(BOOT_ID)
    // The shutdown can end the session before the command returns.
    await machine.change`
      trap '' TERM HUP
      systemctl reboot`.catch(error => {
      if (error.exit !== EXIT.unreachable) throw error
    })
    await run.waitForBoot(machine, oldBoot!, timeout)
  }
  await run.change(`Reboot ${machine.name}`, [machine], () => whileOutOfService(run, machine, work), {
    timeout,
  })
}

/** Runs `work` while other machines serve the clients, then waits until this machine is healthy. */
async function whileOutOfService(run: Run<'upgrade'>, machine: Host, work: () => Promise<unknown>) {
  const { member, loadBalancer } = rolesOf(machine)

  // The question or the previous machine can take minutes.
  await recheckHarm(run, hostsOn(machine))
  await stopIf(waitFor(run.cluster, () => cannotReboot(run, machine)))
  const units = loadBalancer ? (await dependentsOn(loadBalancer)).filter(unit => unit.isRunning) : []
  const dependents = units.map(({ name }) => name)
  await recordLocalClients(machine, dependents)
  for (const { beforeReboot } of PROGRAMS) await beforeReboot?.(machine)
  await machine.change`${await markTurn(machine)}`
  const turn: DrainedWork = async endDrain => {
    if (loadBalancer) await moveVirtualIp(loadBalancer, dependents)
    await work()
    await returnToService(run, machine, endDrain)
  }
  if (!member) return turn()
  const pauses = await mayProtectClients(run, [machine])
  await whileOthersServe(run, member, turn, () => cannotReboot(run, machine), { pauses })
}

/** systemd stops the `dependents` together with HAProxy, but does not start them again. */
async function moveVirtualIp(host: Host, dependents: string[]) {
  const [standby] = await standbysOf(host)
  if (!standby || !host.cluster.virtualAddress || !(await holdsVirtualIp(host))) return
  // HAProxy stops first: without the address, it could not close idle connections, and their watches would hang.
  // keepalived restarts on standby. It takes the virtual IP back only if no other load balancer takes it.
  const release = sh`
    systemctl stop haproxy.service
    systemctl restart keepalived.service`
  const start = sh`
    systemctl start haproxy.service
    ${dependents.length ? sh`systemctl start --no-block ${dependents}` : []}`
  await host.change`${withCleanup(release, start)}`

  const notMoved = async () =>
    (await holdsVirtualIp(host)) &&
    failed(`The virtual IP did not move away from ${host.name}`, {
      state: `${host.name} still has the virtual IP, and was not rebooted`,
      next: showLog(standby, 'keepalived'),
    })
  await stopIf(waitFor(host.cluster, () => [virtualIpNotOnOneHost(host.cluster), notMoved()]))
}

/** Waits until all services and clients of the machine work, and ends the drain of this run or of a killed run. */
async function returnToService(run: Run, machine: Host, endDrain?: () => Promise<unknown>) {
  const { cluster } = machine
  const { member, loadBalancer } = rolesOf(machine)
  const advice = {
    state: 'no later machine was upgraded or rebooted',
    next: [
      `repair ${machine.name}, then run the same command again. To find the cause:`,
      runbookCommand('status'),
    ],
  }

  if (member) {
    // The first starts can fail while an address or a disk is late. systemd repeats them.
    await waitFor(cluster, async () => !(await inspectMember(member)).isActive && failed('etcd is not ready'))
    await member.change({ ...dataTimeout(cluster), ...advice })`${untilHealthy(await inspectMember(member))}`
    await (endDrain?.() ?? undrain(run, member))
  }
  const unhealthy = async () => [
    member && notConnected(await inspectMember(member)),
    hostsOn(machine).map(hostDown),
  ]
  const problem = await firstFailure(waitFor(cluster, unhealthy, SERVICE_TIMEOUT))
  if (problem) throw failed(problem.message, { ...problem.details, ...advice })

  if (loadBalancer && cluster.virtualAddress) {
    await loadBalancer.change`until_vrrp_settles ${cluster.virtualAddress.address}`
    await stopIf(waitFor(cluster, () => virtualIpNotOnOneHost(cluster)))
  }
  await awaitLocalClients(machine)
}

/** A paused Patroni does not start PostgreSQL, so the pause of the run ends first. */
async function awaitPrograms(run: Run) {
  await endProtections(run)
  for (const { afterReboot } of PROGRAMS) await afterReboot?.(run)
}
