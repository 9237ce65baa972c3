import { type Advice, type Problems, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { file, noFile } from '../../../../lib/resources/files.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { type Resource, withLosses } from '../../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf, names } from '../../../../lib/util/text.ts'
import { template } from '../../config/template.ts'
import { firewallDirectory, firewallProgram, firewallRules } from '../../inventory/paths.ts'
import { hasOwnUfw, portsInUse } from './in-use.ts'
import { firewallLosses } from './losses.ts'
import { PRINT_SSH, sshPorts } from './open-ports.ts'
import { ruleValues } from './rules.ts'

/** The kernel has the rules of the managed file. */
export const loadedRules: Resource = async host => {
  const program = firewallProgram(host.cluster)
  const drift = await host.output(sh`[ ! -x ${program} ] || ${program} check`)
  if (!drift) return
  return { resource: 'firewall', how: `load the rules again: ${drift.split('\n')[0]}`, restarts: true }
}

/** The operator's own ufw rules decide who may use ssh. That also holds after ufw was off for a while. */
const leavesSshAlone = async (host: Host) => {
  const { tool, ssh } = host.cluster.firewall
  if (tool !== 'ufw' || ssh.length) return false
  return (await hasOwnUfw(host)) || (await host.text(firewallRules.ufw))?.includes('runbooks: ssh') === false
}

/** The loaded rules of this tool, and no rules of the other tool. */
export const firewallSettings = async (host: Host, tool: 'nftables' | 'ufw'): Promise<Resource[]> => {
  const sshd = sshPorts(host.cluster, await host.output(PRINT_SSH), host.ssh.port)
  const ssh = (await leavesSshAlone(host)) ? sshd.map(port => ({ ...port, from: [] })) : sshd
  const ports = await portsInUse(host)
  const values = ruleValues(ssh, ports)
  const rules = file(
    firewallRules[tool],
    template(tool === 'ufw' ? 'firewall.ufw' : 'firewall.nft', values),
    {
      restartsIfChanged: true,
      shown: true,
    },
  )
  return [
    withLosses(rules, () => firewallLosses(host, [...ssh, ...ports])),
    noFile(firewallRules[tool === 'ufw' ? 'nftables' : 'ufw'], { restarts: true }),
    loadedRules,
  ]
}

/** `monitoring.from` would open the metrics port before the managed firewall has a rule for it. */
export const metricsPortWithoutFirewall = (members: Host[]): Problems => {
  const { firewall, monitoring } = members[0]?.cluster ?? {}
  return (
    Boolean(monitoring?.from.length) &&
    firewall!.tool !== 'off' &&
    withoutMetricsRule(members, firewallRules[firewall!.tool])
  )
}

const withoutMetricsRule = async (members: Host[], rules: string) => {
  const unguarded = await hostsWhere(
    reachable(members),
    async member => !(await member.text(rules))?.includes(`port ${member.cluster.etcd.metricsPort} `),
  )
  if (!unguarded.length) return
  return refused(`No firewall guards the metrics port on ${names(unguarded)} yet`, {
    because: 'monitoring.from opens this port, and it has no authentication',
    next: runbookCommand('00-preflight'),
  })
}

/** A packet must pass every firewall. ufw does not count if these runbooks enabled it. */
export const otherFirewalls = async (host: Host) => {
  const { tool } = host.cluster.firewall
  if (tool === 'off') return
  const active = await host.output(`! systemctl -q is-active firewalld || echo firewalld
! grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf || [ -e ${firewallDirectory}/.ufw-was-off ] || echo ufw
grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf || ! command -v iptables >/dev/null || ! iptables -S INPUT | grep -qx -e '-P INPUT DROP' || echo iptables`)
  if (tool === 'ufw' && linesOf(active).includes('iptables'))
    return refused('it has its own iptables rules', {
      because: 'enabling ufw would open ports that they block, such as ssh',
      next: "replace ufw with nftables in the inventory, and allow the cluster's ports in your rules",
    })
  const advice: Record<string, Advice> = {
    ufw: ['replace nftables with ufw in the inventory, then run:', runbookCommand('all')],
    firewalld: [
      `without monitoring.from, you can open the ports in firewalld, and replace ${tool} with off in the inventory. Or disable firewalld:`,
      onHost(host, 'systemctl disable --now firewalld'),
    ],
  }
  return Object.keys(advice)
    .filter(other => other !== tool && linesOf(active).includes(other))
    .map(other =>
      refused(`${other} is on`, { because: `it can block ports that ${tool} allows`, next: advice[other] }),
    )
}
