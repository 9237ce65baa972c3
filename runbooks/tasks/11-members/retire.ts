import { stopIf } from '../../../lib/errors/problem.ts'
import { compare, scriptOf } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { noCopyService } from '../../etcd/backup/restic/service.ts'
import { noMetrics } from '../../etcd/backup/service.ts'
import { markAsLeft } from '../../etcd/cluster/former-members.ts'
import { timestampFor } from '../../etcd/cluster/marker.ts'
import { unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { inspect, inspectMembers } from '../../etcd/cluster/state.ts'
import type { UnownedCertificate } from '../../etcd/health/unowned-certificates.ts'
import { keepalivedConfig } from '../../etcd/inventory/paths.ts'
import { otherVirtualIps } from '../../etcd/network/other-services.ts'
import { configuredVirtualIp } from '../../etcd/network/virtual-ip.ts'
import { PAUSE_BACKUPS, stopMember } from '../../etcd/service/replace-data.ts'
import { ofFormerMembers, revokeFormerMembers } from '../../etcd/service/revoke.ts'
import { setAside } from '../../etcd/service/set-aside.ts'
import { joiningMembers } from './joining.ts'
import { cannotRemove, isRemoved } from './leaving.ts'

// The last steps of 11-members for machines that have left the cluster.

/** Disables etcd and its backups on the hosts of removed members. */
export async function retireHosts(run: Run, leaving: Host[]) {
  const { cluster, options } = run
  // During an election there is no member list that shows who was removed.
  if (leaving.length && !options.dryRun)
    await stopIf(waitFor(cluster, async () => cannotRemove(await inspect(cluster))))
  const removed = await hostsWhere(await inspectMembers(reachable(leaving)), async host => {
    if (!options.dryRun && !isRemoved(host.cluster, host)) return false
    return host.isActive || host.hasData || !host.leftAt
  })
  await retireMachines(run, removed)
}

/** The load balancers stop their advertisements to a machine that has left. It would then take the virtual IP too. */
export async function releaseVirtualIp({ cluster, change }: Run, leaving: Host[]) {
  const routers = await hostsWhere(reachable(leaving), async host => {
    if (cluster.loadBalancers.some(({ machine }) => machine === host.machine)) return false
    return (await configuredVirtualIp(host)) && !otherVirtualIps(await host.text(keepalivedConfig)).length
  })
  const stop = (host: Host) => host.change`
    systemctl disable --now keepalived.service
    flush_links`
  await change('Stop keepalived on removed members', routers, stop)
}

/** Leaves these machines without data and backups, and with the marker file of a former member. */
export async function retireMachines(run: Run, removed: Host[]) {
  const aside = await setAside(run, removed, { timestamp: timestampFor(run.options), areLeaving: true })
  const retire = async (host: Host) => {
    if (await isEnabled(host, 'etcd-backup.timer')) await host.change`systemctl disable etcd-backup.timer`
    await host.change`${PAUSE_BACKUPS}`
    // The metrics would raise alerts about the certificates of the host.
    await host.change`${scriptOf(await compare(host, [noCopyService, noMetrics('etcd.prom')]))}`
    await host.change`
      systemctl disable etcd.service
      flush_links
      ${markAsLeft(host)}
      ${stopMember(host)}
      ${aside.rename(host)}`
  }
  await run.change('Stop etcd and rename the data of removed members', removed, retire)
}

/** The members that this run removes, and the members that join again. */
export async function changingMembers({ cluster, members }: Run) {
  return [...unlistedMembers(await inspect(cluster)), ...(await joiningMembers(members))]
}

/** Revokes the certificates of removed and replaced machines, and of joins that were given up. */
export async function revokeCertificates(run: Run, agreed: UnownedCertificate[], leaving: Host[] = []) {
  // A dry run has removed and replaced no member.
  const planned = run.options.dryRun ? { gone: await changingMembers(run), leaving } : {}
  await revokeFormerMembers(run, await ofFormerMembers(run, planned), agreed)
}

/** Whether the unit starts at boot. */
export async function isEnabled(host: Host, unit: string) {
  return (await host.unit(unit)).UnitFileState === 'enabled'
}
