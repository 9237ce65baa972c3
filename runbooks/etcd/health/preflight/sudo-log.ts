import { type Problem, refused, warning } from '../../../../lib/errors/problem.ts'
import { disableSudoLog } from '../../../../lib/ssh/sudo.ts'
import type { Host } from '../../../../lib/steps/host.ts'

/** Checks that no secret reaches sudo's I/O log. Such logs are kept for a long time, often on another machine. */
export const sudoLogProblem = (host: Host): Problem | undefined => {
  const next = disableSudoLog(host)
  if (host.sudoLogs?.input)
    return refused('sudo logs all input', {
      because: 'its I/O log would get private keys and passwords',
      next,
    })
  if (host.sudoLogs?.output)
    return warning('sudo logs all output', {
      because: 'its I/O log gets settings files and fetched snapshots',
      next,
    })
}
