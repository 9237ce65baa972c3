import { type Problems, refused, warning } from '../../../../lib/errors/problem.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { INSTALL_RESTIC, OLDEST_RESTIC, restic } from '../../backup/restic/repository.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { compareVersions } from '../../inventory/releases.ts'
import { openPorts } from '../../network/firewall/open-ports.ts'
import { osRelease } from './operating-system.ts'

/** The oldest version that works, the first feature that an older version lacks, and the way out. */
const OLDEST = {
  haproxy: ['2.2.0', 'http-check send', 'install a newer package, or use another machine as load balancer'],
  keepalived: ['2.1.0', 'max_auto_priority', 'install a newer package, or remove virtualAddress'],
  ufw: ['0.36.2', 'the protocol vrrp', 'use nftables as firewall in the inventory'],
  restic: [OLDEST_RESTIC, 'compressed repositories', INSTALL_RESTIC],
} as const
type Name = keyof typeof OLDEST

/** Old packages by family and release, so `debian 22.04` is Ubuntu. A new machine may have no package lists. */
const SHIPPED: Record<string, Partial<Record<Name, string>>> = {
  'debian 11': { ufw: '0.36', restic: '0.11' },
  'debian 20.04': { haproxy: '2.0', keepalived: '2.0', ufw: '0.36', restic: '0.9' },
  'debian 22.04': { ufw: '0.36.1', restic: '0.12' },
  'rhel 8': { haproxy: '1.8' },
}

const versionIn = (output?: string) => /(?<!\d)\d+(\.\d+){1,2}/.exec(output ?? '')?.[0]

/** The installed version, or else the version that the runbooks would install. */
const packageVersion = async (host: Host, name: Name) => {
  const [found, os] = await Promise.all([host.output(sh`package_version ${name}`), osRelease(host)])
  const release = os.isRhel ? `rhel ${Number.parseInt(os.version, 10)}` : `debian ${os.version}`
  return versionIn(found) ?? (os.isRhel || os.isDebian ? SHIPPED[release]?.[name] : undefined)
}

const tooOld = (name: Name, version: string | undefined, where = '') => {
  const [oldest, feature, next] = OLDEST[name]
  if (!version || compareVersions(`${version}.0`.split('.', 3).join('.'), oldest) >= 0) return
  const because = `the runbooks need ${oldest} or newer, for ${feature}`
  return refused(`${name} ${version}${where} is too old`, { because, next })
}

/** Refuses the packages for load balancing that are too old. */
export const oldPackages = (host: Host): Problems => {
  const { cluster, role, machine } = host
  const allowsVrrp = openPorts(cluster, machine).some(({ purpose }) => purpose === 'VRRP')
  const check = async (name: Name) => tooOld(name, await packageVersion(host, name))
  return [
    role === 'loadBalancer' && [check('haproxy'), cluster.virtualAddress && check('keepalived')],
    cluster.firewall.tool === 'ufw' && allowsVrrp && check('ufw'),
  ]
}

/** Checks the member's restic, or else the package that 08-backup would install. */
export const oldResticOn = async (member: Host) => {
  if (!member.cluster.backup.elsewhere) return
  const { text, failure } = await member.tryOutput(
    'PATH=/usr/local/bin:/usr/bin; ! command -v restic >/dev/null || restic version',
  )
  // Only the copies need restic, so all other work goes on.
  if (failure) return warning(`Cannot read the version of restic on ${member.name}`, failure.details)
  const installed = versionIn(text)
  if (installed) return tooOld('restic', installed, ` on ${member.name}`)
  return tooOld('restic', await packageVersion(member, 'restic'), ` in the packages of ${member.name}`)
}

/** A missing restic is reported only when it is needed. */
export const oldLocalRestic = async ({ backup: { elsewhere } }: ClusterSpec) => {
  const output = elsewhere && restic(elsewhere, ['version'], { timeout: 10, onTimeout: undefined })
  return tooOld('restic', versionIn(await output?.catch(() => undefined)), ' on this machine')
}
