import { allProblems, runbookCommand } from '../../../../lib/errors/problem.ts'
import { isManaged, UNITS } from '../../../../lib/resources/files.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { type Host, reachable } from '../../../../lib/steps/host.ts'
import { type ClusterState, serving } from '../../cluster/state.ts'
import * as paths from '../../inventory/paths.ts'
import { loadedRules, otherFirewalls } from '../../network/firewall/firewall.ts'
import { hasHaproxy } from '../../network/haproxy.ts'
import { configuredVirtualIp } from '../../network/virtual-ip.ts'
import { fail, warn } from '../finding.ts'
import type { Finding } from './table.ts'

// Faults that clients do not notice yet. docs/troubleshooting.md lists everything that can stop working.

const checksOf = (host: Host) => {
  const { cluster, name } = host
  /** Without `startedBy`, another finding reports that the unit is stopped. */
  const unit = async (unit: string, isInstalled: unknown, startedBy?: string) => {
    const [isExpected, { ActiveState, UnitFileState }] = await Promise.all([isInstalled, host.unit(unit)])
    if (!isExpected || ActiveState === 'unreadable') return
    const enable = onHost(host, `systemctl enable ${unit}`)
    if (ActiveState !== 'active')
      return startedBy && warn('unit-stopped', `${unit} on ${name} is not running`, runbookCommand(startedBy))
    if (UnitFileState !== 'enabled')
      return warn('unit-disabled', `${unit} on ${name} is not enabled, so it will not start at boot`, enable)
  }
  const file = async (path: string, runbook: string, neededBy: string) => {
    const [exists, text] = await Promise.all([host.file(path), host.text(neededBy)])
    if (!exists && text?.includes(path))
      return warn('missing-file', `${path} is missing on ${name}`, runbookCommand(runbook))
  }
  const rules = async () =>
    (await loadedRules(host)) &&
    fail(
      'firewall',
      `The firewall rules on ${name} are not loaded, or were changed`,
      runbookCommand('00-preflight'),
    )
  // The members may get through a second firewall that blocks the clients.
  const secondFirewall = async () => {
    const [other] = await allProblems(otherFirewalls(host))
    return (
      other &&
      warn('other-firewall', `${name}: ${other.message}: ${other.details.because}`, other.details.next)
    )
  }

  const firewall =
    cluster.firewall.tool === 'off'
      ? []
      : [
          unit(paths.firewallUnit, true, '00-preflight'),
          file(paths.firewallProgram(cluster), '00-preflight', paths.firewallUnitFile),
          rules(),
          secondFirewall(),
        ]
  return host.role === 'member'
    ? [
        ...firewall,
        unit(paths.UNIT, isManaged(host, paths.unitFile)),
        file(paths.binary(cluster, 'etcd'), '01-install', paths.unitFile),
        unit(paths.backupTimer, host.file(paths.backupScript(cluster)), '08-backup'),
        file(paths.backupScript(cluster), '08-backup', UNITS + paths.backupService),
        file(paths.metricsScript(cluster), '08-backup', UNITS + paths.backupService),
      ]
    : [
        ...firewall,
        unit(paths.haproxyUnit, hasHaproxy(host)),
        unit(paths.keepalivedUnit, configuredVirtualIp(host)),
        file(paths.balancerSsl.check, '05-pki', paths.haproxyConfig),
        file(paths.balancerSsl.ca, '05-pki', paths.haproxyConfig),
      ]
}

/** Units, their files and the firewall. A member that does not serve has a more urgent finding. */
export const installationFindings = async (state: ClusterState): Promise<Finding[]> => {
  const findingsOn = async (host: Host) =>
    (await Promise.all(checksOf(host))).flatMap(finding => (finding ? { ...finding, host: host.name } : []))
  return (await Promise.all([...serving(state), ...reachable(state.loadBalancers)].map(findingsOn))).flat()
}
