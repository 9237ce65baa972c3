import { isAsPackaged, isManaged, UNITS } from '../../../lib/resources/files.ts'
import { APT_UNATTENDED, PACKAGE_TIMEOUT, packageManager } from '../../../lib/resources/packages.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { readPackages } from '../../etcd/install/packages.ts'
import * as paths from '../../etcd/inventory/paths.ts'
import { configuredVirtualIp, holdsVirtualIp } from '../../etcd/network/virtual-ip.ts'

/** A unit that is stopped and disabled. A unit with unmanaged `settings` keeps running. */
const stopped =
  (name: string, settings = UNITS + name): Resource =>
  async host => {
    const [{ ActiveState, UnitFileState }, isOwn] = await Promise.all([
      host.unit(name),
      isManaged(host, settings),
    ])
    if (!isOwn || (ActiveState === 'inactive' && UnitFileState !== 'enabled')) return
    return {
      resource: `unit ${name}`,
      how: 'stop, disable',
      script: sh`
        systemctl disable --now ${name}
        flush_links
        systemctl reset-failed ${name} 2>/dev/null || :`,
      timeout: 180,
    }
  }

/** A keepalived that was killed leaves its address behind. */
const noVirtualIp: Resource = async host => {
  const address = await configuredVirtualIp(host)
  if (!address || !(await holdsVirtualIp(host))) return
  return { resource: `virtual IP ${address}`, how: 'remove', script: sh`ip address flush to ${address}` }
}

/** No managed service runs, now or after a reboot. The firewall is not included. */
export const stoppedServices: Resource[] = [
  stopped(paths.backupTimer),
  stopped(paths.backupService),
  stopped(paths.UNIT),
  stopped(paths.keepalivedUnit, paths.keepalivedConfig),
  noVirtualIp,
  stopped(paths.haproxyUnit, paths.haproxyConfig),
]

/** A package stays if another package depends on it. */
const PURGE = {
  apt: (name: string) => sh`
    if is_needed_by_none ${name}; then
      ${APT_UNATTENDED}
      retry_if_locked apt-get purge -qq -y --no-auto-remove ${name}
    fi`,
  dnf: (name: string) =>
    sh`if rpm -e --test ${name} >&2; then dnf -y -q remove --noautoremove ${name} >&2; fi`,
}

/** Purges a package that these runbooks have installed, unless it now has another use. */
const purged =
  (name: string, hasOtherUse: (host: Host, name: string) => Promise<unknown>): Resource =>
  async host => {
    const record = `${paths.installedPackages}/${name}`
    if (!(await host.file(record))) return
    const stays = await hasOtherUse(host, name)
    return {
      resource: `package ${name}`,
      how: stays ? 'keep: it may have another use' : 'purge',
      script: sh`
        ${stays ? [] : PURGE[await packageManager(host)](name)}
        remove_file ${record}`,
      timeout: PACKAGE_TIMEOUT,
    }
  }

const hasUnmanaged = (settings: string) => async (host: Host, name: string) =>
  (await host.file(settings)) &&
  !(await isManaged(host, settings)) &&
  !(await isAsPackaged(host, settings, name))

/** etcd's packages stay installed, because the old setup may need them. */
const unheldEtcd: Resource = async host => {
  const manifest = paths.manifestFile(host.cluster)
  if (!(await host.file(manifest))) return
  const { packages, manager } = await readPackages(host)
  const held = packages.filter(({ isHeld }) => isHeld).map(({ name }) => name)
  const unhold =
    manager === 'apt'
      ? sh`retry_if_locked apt-mark unhold -qq ${held}`
      : sh`dnf -y -q versionlock delete ${held} >&2`
  return {
    resource: 'packages of etcd',
    how: 'unhold',
    script: sh`
      ${held.length ? unhold : []}
      remove_file ${manifest}`,
    timeout: PACKAGE_TIMEOUT,
  }
}

/** Dependencies stay, because `autoremove` would also remove unrelated packages. */
export const noManagedPackages: Resource[] = [
  unheldEtcd,
  purged('keepalived', hasUnmanaged(paths.keepalivedConfig)),
  purged('haproxy', hasUnmanaged(paths.haproxyConfig)),
  ...['ufw', 'nftables', 'restic'].map(name => purged(name, host => host.test(sh`other_uses ${name}`))),
]
