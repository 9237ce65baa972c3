import { failed } from '../errors/problem.ts'
import type { Resource } from '../steps/ensure.ts'
import type { Host } from '../steps/host.ts'
import { type Script, sh } from '../steps/script.ts'
import { linesOf } from '../util/text.ts'
import { whileHeld } from './systemd.ts'

/** @throws Problem exit 1 on a host with neither */
export const packageManager = async (host: Host): Promise<'apt' | 'dnf'> => {
  const path = await host.output('command -v apt-get || command -v dnf || :')
  if (path) return path.endsWith('dnf') ? 'dnf' : 'apt'
  throw failed(`${host.name} has neither apt-get nor dnf`, {
    state: 'no package was changed',
    next: 'install the package by hand, then run the same command again',
  })
}

/** Seconds for a script that changes packages or their lists. `retry_if_locked` may wait for half of them. */
export const PACKAGE_TIMEOUT = 600

/** needrestart could restart a service outside of a rolling restart. */
export const APT_UNATTENDED = sh`export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1`
export const APT_UPDATE = sh`retry_if_locked apt-get update -qq`

/** A new machine has no package lists, and a killed installation is half done. So a failure gets a second try. */
export const aptInstall = (words: string[]): Script => {
  const install = sh`retry_if_locked apt-get install -qq -y --no-install-recommends -o Dpkg::Options::=--force-confold ${words}`
  return sh`
    ${APT_UNATTENDED}
    if ! ${install}; then
      retry_if_locked dpkg --configure -a
      ${APT_UPDATE} || :
      ${install}
    fi`
}

/** A package of the distribution, in any version. Its `unit` does not start during the installation. */
export const osPackage =
  (name: string, unit?: string): Resource =>
  async host => {
    if (await hasPackage(host, name)) return
    // Without the sync, a power cut could leave an installed package with empty files.
    const install = sh`
      mark_installed ${name}
      ${(await packageManager(host)) === 'apt' ? aptInstall([name]) : sh`dnf -y -q install ${name} >&2`}
      sync -f / /etc /usr /var`
    const script = unit ? whileHeld(unit, install) : install
    return { resource: `package ${name}`, how: 'install', script, timeout: PACKAGE_TIMEOUT }
  }

/** Whether dpkg or rpm lists the package as installed. */
const hasPackage = (host: Host, name: string): Promise<boolean> =>
  host.test(sh`if command -v dpkg-query; then
  status=$(dpkg-query -W -f '\${db:Status-Status}' ${name}) || exit
  [ "$status" = installed ]
else
  command -v rpm || exit 1
  rpm -q ${name}
fi`)

/** The packages that an upgrade would install. @throws Problem exit 1 if apt-get or dnf fails */
export const pendingUpgrades = async (host: Host): Promise<string[]> => [
  ...new Set(linesOf((await host.$`pending_upgrades`).stdout)),
]
