import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { file, noFile, whole } from '../../../../lib/resources/files.ts'
import type { Resource } from '../../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { names } from '../../../../lib/util/text.ts'
import { template } from '../../config/template.ts'
import { firewallProgram, firewallRules } from '../../inventory/paths.ts'
import { openPorts, PRINT_SSH, sshPorts } from './open-ports.ts'
import { ruleValues } from './rules.ts'

const loadedRules: Resource = async host => {
  const program = firewallProgram(host.cluster)
  const drift = await host.output(sh`[ ! -x ${program} ] || ${program} check || read_failed etcd-firewall`)
  if (!drift) return
  return { resource: 'firewall', how: `load the rules again: ${drift.split('\n')[0]}`, restarts: true }
}

/** The loaded rules of this tool, and no rules of the other tool. */
export const firewallSettings = async (host: Host, tool: 'nftables' | 'ufw'): Promise<Resource[]> => {
  const ssh = sshPorts(host.cluster, await host.output(PRINT_SSH), host.ssh.port)
  const values = ruleValues(ssh, openPorts(host.cluster, host.machine))
  return [
    file(firewallRules[tool], template(tool === 'ufw' ? 'firewall.ufw' : 'firewall.nft', values), {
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
