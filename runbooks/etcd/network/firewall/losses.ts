import { isIP } from 'node:net'
import { listeners } from '../../../../lib/resources/network.ts'
import { asWord } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { type Loss, protection } from '../../../../lib/steps/losses.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { isInNetwork } from '../../inventory/formats.ts'
import { firewallRules } from '../../inventory/paths.ts'
import { METRICS, VIRTUAL_IP } from '../../inventory/protections.ts'
import { installedRules } from './in-use.ts'
import { type OpenPort, openPorts } from './open-ports.ts'

/** The inventory key with the sources of a port. Only hosts of the cluster use the other ports. */
const KEYS: Partial<Record<OpenPort['purpose'], string>> = {
  clients: 'firewall.clients',
  HAProxy: 'firewall.clients',
  metrics: 'monitoring.from',
  ssh: 'firewall.ssh',
}

const isWithin = (source: string, network: string) => {
  const [address = ''] = source.split('/')
  const prefix = (one: string) => Number(one.split('/')[1] ?? (one.includes(':') ? 128 : 32))
  return isIP(address) > 0 && isInNetwork(address, network) && prefix(source) >= prefix(network)
}

/** The sources that `rules`, of either tool, allow on a port. Undefined stands for every source. */
const sourcesOn = (rules: string, port?: number) =>
  linesOf(rules)
    .filter(line => new RegExp(`(port|allow) ${port}[ /]`).test(line) && /\b(accept|allow) /.test(line))
    .map(line => /(?:saddr|from) (\S+)/.exec(line)?.[1])

/** The sources that `rules`, of either tool, allow on a port, and that the new rules do not. */
function lostSources(rules: string, { purpose, port, from }: OpenPort): string[] {
  if (!from) return []
  // Without monitoring.from, the metrics port listens only on loopback. ssh without a source keeps its own rules.
  if (!rules) return ['metrics', 'ssh'].includes(purpose) && !from.length ? [] : ['every unlisted address']
  return sourcesOn(rules, port)
    .filter(source => !source || !from.some(({ address }) => isWithin(source, address)))
    .map(source => (source ? asWord(source) : 'every unlisted address'))
}

/** ufw blocks each port that has no rule, also the ports of other programs. */
async function otherPrograms(host: Host, ports: OpenPort[]): Promise<Loss> {
  const others = (await listeners(host)).filter(
    ({ address, port }) => !/^(127\.|\[::1\])/.test(address) && !ports.some(open => open.port === port),
  )
  return {
    effect: 'unless ufw has your own rule for it, ufw will block',
    items: others.map(({ name, port }) => `port ${port}${name ? ` (${asWord(name)})` : ''}`),
    instead: 'use nftables, which filters only the ports of the cluster. Or first allow these ports in ufw',
  }
}

/** The protections in the installed rules for which the inventory has no key. The comments of the rules show them. */
export async function firewallProtections(host: Host): Promise<Loss[]> {
  const { firewall, monitoring, virtualAddress } = host.cluster
  const rules = await installedRules(host)
  const isOpen = /"(clients|HAProxy)"|: (clients|HAProxy)'/.test(rules)
  return [
    rules && firewall.tool === 'off' && 'the firewall (firewall.tool)',
    !firewall.clients &&
      /clients|HAProxy["':]/.test(rules) &&
      !isOpen &&
      'the limit on clients (firewall.clients)',
    (firewall.tool !== 'ufw' || !firewall.ssh.length) &&
      rules.includes('ssh: listed') &&
      'the limit on ssh (firewall.ssh)',
    !monitoring.from.length && rules.includes('metrics: listed') && METRICS,
    !virtualAddress && /VRRP: |: virtual IP/.test(rules) && VIRTUAL_IP,
  ].flatMap(item => (item ? protection(item) : []))
}

/** Whether the installed rules let the inventory's other hosts connect to the ports of this host. */
export async function admitsCluster(host: Host): Promise<boolean> {
  const { cluster, machine } = host
  const rules = await installedRules(host)
  return openPorts(
    {
      ...cluster,
      access: undefined,
      virtualAddress: undefined,
      firewall: { ...cluster.firewall, clients: [] },
    },
    machine,
  )
    .filter(({ purpose }) => purpose !== 'metrics')
    .every(({ port, from = [] }) =>
      from.every(({ address }) =>
        sourcesOn(rules, port).some(source => !source || isWithin(address, source)),
      ),
    )
}

/** The connections that the host accepts now, and that rules for only these `ports` would block. */
export async function firewallLosses(host: Host, ports: OpenPort[]): Promise<Loss[]> {
  const isUfw = host.cluster.firewall.tool === 'ufw'
  const rules = await installedRules(host)
  const filtered = ports.filter(open => KEYS[open.purpose] && (isUfw || open.purpose !== 'ssh'))
  return [
    ...filtered.map(open => ({
      effect: `${KEYS[open.purpose]} will block`,
      items: lostSources(rules, open).map(source => `${source} on port ${open.port}`),
      instead: `if such an address needs access, add it to ${KEYS[open.purpose]}`,
    })),
    ...(isUfw && !(await host.text(firewallRules.ufw)) ? [await otherPrograms(host, ports)] : []),
  ]
}
