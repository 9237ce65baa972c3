import { type Problems, refused } from '../../../../lib/errors/problem.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { openPorts } from '../../network/firewall/open-ports.ts'
import { osRelease } from './operating-system.ts'

/** The oldest versions that work, and the first feature that an older version lacks. */
const OLDEST = {
  haproxy: { oldest: '2.2', feature: 'http-check send', instead: 'use another machine as load balancer' },
  keepalived: {
    oldest: '2.1',
    feature: 'max_auto_priority',
    instead: 'remove virtualAddress from the inventory',
  },
  ufw: {
    oldest: '0.36.2',
    feature: 'the protocol vrrp',
    instead: 'use nftables as firewall in the inventory',
  },
}
type Name = keyof typeof OLDEST

/** Old packages by family and release, so `debian 22.04` is Ubuntu. A new machine may have no package lists. */
const SHIPPED: Record<string, Partial<Record<Name, string>>> = {
  'debian 11': { ufw: '0.36' },
  'debian 20.04': { haproxy: '2.0', keepalived: '2.0', ufw: '0.36' },
  'debian 22.04': { ufw: '0.36.1' },
  'rhel 8': { haproxy: '1.8' },
}

/** Refuses the packages of this host that are too old, whether they are installed or would be installed. */
export const oldPackages = (host: Host): Problems => {
  const { cluster, role, machine } = host
  const allowsVrrp = openPorts(cluster, machine).some(({ purpose }) => purpose === 'VRRP')
  return [
    role === 'loadBalancer' && [
      tooOld(host, 'haproxy'),
      cluster.virtualAddress && tooOld(host, 'keepalived'),
    ],
    cluster.firewall.tool === 'ufw' && allowsVrrp && tooOld(host, 'ufw'),
  ]
}

const tooOld = async (host: Host, name: Name) => {
  const [found, os] = await Promise.all([host.output(sh`package_version ${name}`), osRelease(host)])
  const release = os.isRhel
    ? `rhel ${Number.parseInt(os.version, 10)}`
    : os.isDebian && `debian ${os.version}`
  const version = /^(?:\d+:)?(\d+(\.\d+)+)/.exec(found ?? '')?.[1] ?? SHIPPED[release || '']?.[name]
  const { oldest, feature, instead } = OLDEST[name]
  if (!version || version.localeCompare(oldest, 'en', { numeric: true }) >= 0) return
  return refused(`${name} ${version} is too old`, {
    because: `its settings need ${feature}`,
    next: `${instead}, or install a package of ${name} ${oldest} or newer`,
  })
}
