import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { disableSudoLog, protectOutput } from '../../../../lib/ssh/sudo.ts'
import type { Host } from '../../../../lib/steps/host.ts'

/** Checks that no secret reaches sudo's I/O log. Such logs are kept for a long time, often on another machine. */
export const sudoLogProblem = (host: Host): Problem | undefined => {
  if (host.sudoLogs?.input)
    return refused('sudo logs all input', {
      because: 'its I/O log would get private keys and passwords',
      next: disableSudoLog(host),
    })
  if (host.sudoLogs?.output)
    return refused('sudo logs all output', {
      because: 'its I/O log would get fetched snapshots, and the passwords in settings files',
      next: protectOutput(host),
    })
}
