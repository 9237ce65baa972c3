import { readFileSync } from 'node:fs'
import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { file, HEADER, noFile, whole } from '../../../../lib/resources/files.ts'
import { SERVICE_DEFAULTS } from '../../../../lib/resources/systemd.ts'
import type { Resource } from '../../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { names } from '../../../../lib/util/text.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { firewallDirectory, firewallProgram, firewallRules } from '../../inventory/paths.ts'
import { openPorts, PRINT_SSH, sshPorts } from './open-ports.ts'
import { renderNftables, renderUfw } from './rules.ts'

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')

/** etcd-firewall.sh as it is installed, with the text of rollback.sh inside. */
export const FIREWALL_SCRIPT = read('../../../templates/etcd-firewall.sh')
  .replace('\n', () => `\n${HEADER}\n`)
  .replace(/^# shellcheck source=.*\n.*\n/m, () =>
    read('../../../../lib/steps/rollback.sh').replace(/^.*\n/, ''),
  )

/** The unit that loads the rules at boot, and after each restart of nftables.service. */
export const renderFirewallUnit = (cluster: ClusterSpec): string => `${HEADER}
[Unit]
Description=Firewall rules for etcd and HAProxy, cluster ${cluster.name}
DefaultDependencies=no
RequiresMountsFor=${firewallProgram(cluster)} ${firewallDirectory} /var/lib/etcd-runbooks
After=local-fs.target ufw.service nftables.service
Before=network-pre.target etcd.service haproxy.service shutdown.target
Wants=network-pre.target
Conflicts=shutdown.target
# nftables.service flushes all tables when it starts, stops or reloads.
PartOf=nftables.service
ReloadPropagatedFrom=nftables.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=${firewallProgram(cluster)} boot
ExecReload=${firewallProgram(cluster)} load
${SERVICE_DEFAULTS}

[Install]
WantedBy=multi-user.target nftables.service
`

const loadedRules: Resource = async host => {
  const program = firewallProgram(host.cluster)
  const drift = await host.output(sh`[ ! -x ${program} ] || ${program} check || read_failed etcd-firewall`)
  if (!drift) return
  return { resource: 'firewall', how: `load the rules again: ${drift.split('\n')[0]}`, restarts: true }
}

/** The loaded rules of this tool, and no rules of the other tool. */
export const firewallSettings = async (host: Host, tool: 'nftables' | 'ufw'): Promise<Resource[]> => {
  const ssh = sshPorts(host.cluster, await host.output(PRINT_SSH), host.ssh.port)
  const render = tool === 'ufw' ? renderUfw : renderNftables
  return [
    file(firewallRules[tool], render(ssh, openPorts(host.cluster, host.machine)), {
      effective: whole,
      shown: true,
    }),
    noFile(firewallRules[tool === 'ufw' ? 'nftables' : 'ufw'], { restarts: true }),
    loadedRules,
  ]
}

/** `monitoring.from` would open the metrics port before the managed firewall has a rule for it. */
export const unguardedMetricsPort = async (members: Host[]): Promise<Problem | undefined> => {
  const unguarded = await hostsWhere(reachable(members), async member => {
    const { firewall, monitoring, etcd } = member.cluster
    if (firewall.tool === 'off' || !monitoring.from.length) return false
    return !(await member.text(firewallRules[firewall.tool]))?.includes(`port ${etcd.metricsPort} `)
  })
  if (!unguarded.length) return
  return refused(`No firewall guards the metrics port on ${names(unguarded)} yet`, {
    because: 'monitoring.from opens this port, and it has no authentication',
    next: 'zx runbooks/00-preflight.ts',
  })
}
