import type { Resource } from '../steps/ensure.ts'
import type { Host } from '../steps/host.ts'
import { sh } from '../steps/script.ts'
import { linesOf } from '../util/text.ts'

/** A package of the distribution, in any version. Its `unit` does not start during the installation. */
export const osPackage =
  (name: string, unit?: string): Resource =>
  async host => {
    if (await hasPackage(host, name)) return
    return {
      resource: `package ${name}`,
      how: 'install',
      script: sh`install_package ${name} ${unit ?? []}`,
      timeout: 600,
    }
  }

/** Whether dpkg or rpm lists the package as installed. */
const hasPackage = async (host: Host, name: string): Promise<boolean> =>
  (await host.output(sh`if command -v dpkg-query; then
  status=$(dpkg-query -W -f '\${db:Status-Status}' ${name}) || read_failed dpkg-query 1
  [ "$status" = installed ]
else
  rpm -q ${name}
fi`)) !== undefined

/** The packages that `upgrade_packages` would install. @throws Problem exit 1 if apt-get or dnf fails */
export const pendingUpgrades = async (host: Host): Promise<string[]> => [
  ...new Set(linesOf((await host.$`pending_upgrades`).stdout)),
]
