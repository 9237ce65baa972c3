import { refused } from '../../../../lib/errors/problem.ts'
import { packageManager } from '../../../../lib/resources/packages.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { compareVersions } from '../../inventory/releases.ts'
import { INSTALL_RESTIC, OLDEST_RESTIC, restic } from './repository.ts'

const tooOld = (output: string | undefined, where: string) => {
  const [version] = /\d+\.\d+\.\d+/.exec(output ?? '') ?? []
  if (!version || compareVersions(version, OLDEST_RESTIC) >= 0) return
  return refused(`restic ${version} ${where} is too old for backup.elsewhere`, {
    because: `versions before ${OLDEST_RESTIC} cannot open the repositories that newer versions create`,
    next: INSTALL_RESTIC,
  })
}

/** Checks the member's restic, or else the package that 08-backup would install. */
export const oldResticOn = async (member: Host) => {
  if (!member.cluster.backup.elsewhere) return
  const installed = await member.output('PATH=/usr/local/bin:/usr/bin restic version')
  if (installed) return tooOld(installed, `on ${member.name}`)
  const offered = await member.output(sh`available_versions ${await packageManager(member)} restic`)
  return tooOld(offered, `in the packages of ${member.name}`)
}

/** A missing restic is reported only when it is needed. */
export const oldLocalRestic = async ({ backup: { elsewhere } }: ClusterSpec) => {
  const output = elsewhere && restic(elsewhere, ['version'], { timeout: 10, onTimeout: undefined })
  return tooOld(await output?.catch(() => undefined), 'on this machine')
}
