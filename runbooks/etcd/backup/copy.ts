import { type Problem, warning } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { names } from '../../../lib/util/text.ts'

/** The PATH of a system service (systemd.exec(5)). */
const SERVICE_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Members lack the program that `backup.copy` starts with. Only a warning, because local backups still work. */
export const missingCopyProgram = async (members: Host[]): Promise<Problem | undefined> => {
  const program = members[0]?.cluster.backup.copy?.match(/^[\w./-]+(?= |$)/)?.[0]
  if (!program) return
  const lacking = await hostsWhere(reachable(members), member =>
    member.output(sh`PATH=${SERVICE_PATH} command -v ${program} >/dev/null || echo missing`),
  )
  if (!lacking.length) return
  return warning(`backup.copy will fail, because ${program} is missing on ${names(lacking)}`, {
    next: `install ${program} there, or write its full path`,
  })
}
