import { warning } from '../../../lib/errors/problem.ts'
import { MANAGED } from '../../../lib/resources/files.ts'
import { asWord, validAddresses } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Loss } from '../../../lib/steps/losses.ts'
import { linesOf, listedFew } from '../../../lib/util/text.ts'
import { haproxyConfig, keepalivedConfig } from '../inventory/paths.ts'
import { managedVirtualIp } from './virtual-ip.ts'

// What HAProxy and keepalived serve besides etcd. old-endpoints.ts asks about etcd's own port and virtual IP.

const SECTIONS = ['frontend', 'listen', 'backend', 'peers', 'log-forward']
const OWN = [
  /^clients \((\*|::):\d+\)$/,
  /^statistics \(127\.0\.0\.1:\d+\)$/,
  /^etcd-metrics \((\*|::):\d+\)$/,
  /^backend etcd$/,
]

/** The listeners and backends in a haproxy.cfg that these runbooks did not write: `postgres (*:5000)`, `backend web`. */
export function otherProxies(config = ''): string[] {
  const found: string[] = []
  let section = ''
  for (const line of linesOf(config)) {
    const [keyword = '', value = ''] = line.trim().split(/\s+/)
    if (SECTIONS.includes(keyword)) section = asWord(value)
    if (keyword === 'backend') found.push(`backend ${section}`)
    if (keyword === 'bind') found.push(`${section} (${value.split('*', 9).map(asWord).join('*')})`)
  }
  const own = config.includes(MANAGED) ? OWN.map(pattern => found.find(one => pattern.test(one))) : []
  return found.filter(one => !own.includes(one))
}

/** The addresses in a keepalived.conf, without the virtual IP that these runbooks wrote. */
export function otherVirtualIps(config = ''): string[] {
  const blocks = config.replace(/[#!].*/g, '').split('}')
  return blocks
    .flatMap(block => linesOf(block.split(/(?:virtual|static)_ipaddress(?:_excluded)?\s*\{/)[1]))
    .flatMap(line => validAddresses(line.trim().split(/[\s/]/, 1)))
    .filter(address => address !== managedVirtualIp(config))
}

/** What ends if haproxy.cfg changes from `before` to `after`. */
export function haproxyLosses(before: string, after: string): Loss[] {
  const kept = otherProxies(after)
  const instead = before.includes(MANAGED)
    ? 'to keep that, copy its lines from haproxy.cfg to runbooks/templates/haproxy.cfg, in a fork of the runbooks'
    : 'leave loadBalancers out of the inventory, or list other machines. Clients can connect to the members directly'
  const items = otherProxies(before).filter(one => !kept.includes(one))
  return [{ effect: 'HAProxy will stop serving', items, instead }]
}

/** What ends if keepalived.conf changes from `before` to `after`. */
export function keepalivedLosses(before: string, after: string): Loss[] {
  const kept = [managedVirtualIp(after), ...otherVirtualIps(after)]
  const instead = before.includes(MANAGED)
    ? 'to keep that, copy its lines from keepalived.conf to runbooks/templates/keepalived.conf, in a fork of the runbooks'
    : 'leave virtualAddress out of the inventory. Clients can list all load balancers'
  const items = otherVirtualIps(before).filter(one => !kept.includes(one))
  return [{ effect: 'keepalived will remove the address', items, instead }]
}

/** A warning for the removal of the managed HAProxy and keepalived. */
export async function handAddedServices(host: Host) {
  const texts = await Promise.all([haproxyConfig, keepalivedConfig].map(host.text))
  const [haproxy, keepalived] = texts.map(text => (text?.includes(MANAGED) ? text : ''))
  const others = [...otherProxies(haproxy), ...otherVirtualIps(keepalived)]
  return others.length > 0 && warning(`${host.name} will also stop serving ${listedFew(others)}.`)
}
