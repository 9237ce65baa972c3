import { isIP } from 'node:net'
import { type Advice, allProblems, runbookCommand } from '../../../lib/errors/problem.ts'
import { listeners } from '../../../lib/resources/network.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { bracket } from '../inventory/formats.ts'
import { firewallSettings, otherFirewalls } from './firewall/firewall.ts'
import { installedRules } from './firewall/in-use.ts'

/** Ports of the host `to` that the member `from` cannot connect to. `next` opens them. */
export type ClosedPorts = { from: Host; to: Host; ports: number[]; next: Advice }

const socketsOf = ({ role, address, peerAddress, cluster: { etcd, haproxy } }: Host): [string, number][] =>
  role === 'member'
    ? [
        [address, etcd.clientPort],
        [peerAddress, etcd.peerPort],
      ]
    : [[address, haproxy.port]]

/** A crashing program opens and closes its port. So one process must listen both before and after a refused connection. */
const isRejected = async (from: Host, to: Host, address: string, port: number): Promise<boolean> => {
  if (to.unreachable) return false
  const fits = (own: string) => !isIP(address) || ['*', '0.0.0.0', '[::]', bracket(address)].includes(own)
  const before = (await listeners(to)).find(own => own.port === port && fits(own.address))
  const target = `${address}/${port}`
  if (!before || !linesOf(await from.output(sh`probe_ports ${target}`)).includes(`${target} refused`))
    return false
  return (await listeners(to, port)).some(({ pid }) => pid === before.pid)
}

/** Opens new connections to the other machines. A port is closed if it does not answer, or refuses although it listens. */
export const closedPorts = async (from: Host, hosts: Host[]): Promise<ClosedPorts[]> => {
  const others = hosts.filter(({ machine }) => machine !== from.machine)
  if (!others.length) return []
  const targets = others.flatMap(socketsOf).map(socket => socket.join('/'))
  const answers = linesOf(await from.output(sh`probe_ports ${targets}`))
  const found = await onAll(others, async to => {
    const ports: number[] = []
    for (const [address, port] of socketsOf(to)) {
      const is = (answer: string) => answers.includes(`${address}/${port} ${answer}`)
      if (is('filtered') || (is('refused') && (await isRejected(from, to, address, port)))) ports.push(port)
    }
    const name = socketsOf(to).find(([address, port]) => ports.includes(port) && !isIP(address))?.[0]
    const dns = name && ['Also check that the DNS lookup is fast:', onHost(from, `getent ahosts ${name}`)]
    return ports.length ? [{ from, to, ports, next: [await howToOpen(to, ports), dns] }] : []
  })
  return found.flat()
}

/** firewall-cmd takes only one kind of rule in a call. A reload would drop the host's runtime rules. */
const howToOpen = async (host: Host, ports: number[]): Promise<Advice> => {
  const { tool } = host.cluster.firewall
  if (tool !== 'off' && !host.unreachable && (await installedRules(host))) {
    const [other] = await allProblems(otherFirewalls(host))
    if (other) return [`${other.message}:`, other.details.next]
    if ((await compare(host, await firewallSettings(host, tool))).length)
      return [
        'its firewall rules differ from the inventory. If the inventory is current:',
        runbookCommand('00-preflight'),
      ]
  }
  if (host.unreachable || !(await host.test('command -v firewall-cmd && firewall-cmd --state || exit 1')))
    return [
      `check the route. Then allow the members${host.role === 'member' ? '' : ' and all clients'} in these rules, and in the firewalls of your network:`,
      onHost(host, 'nft list ruleset'),
    ]
  const rules = [ports.map(port => `--add-port=${port}/tcp`).join(' ')]
  if (host.role !== 'member' && host.cluster.virtualAddress) rules.push('--add-protocol=vrrp')
  return rules.map(rule => onHost(host, `firewall-cmd ${rule} && firewall-cmd --permanent ${rule}`))
}
