import type { Options } from '../../../lib/cli/options.ts'
import { EXIT, type ExitCode } from '../../../lib/errors/exit-codes.ts'
import { refused, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import pki from '../../05-pki.ts'
import maintenance from '../../14-maintenance.ts'
import all from '../../all.ts'
import { loadJobs } from '../../etcd/inventory/load-jobs.ts'
import { DEFAULT_WINDOW } from '../../etcd/inventory/schema/jobs.ts'
import { main } from '../../etcd/launcher/main.ts'
import status from '../../status.ts'

/** Runs a runbook on the clusters of the job. */
export type Start = (runbook: Runbook, ...words: string[]) => Promise<ExitCode>

/** Milliseconds until the end of a window such as 23:00-01:00, in local time. It is 0 outside of the window. */
export const timeLeft = (window: string, now = new Date()): number => {
  const [untilStart, untilEnd] = window.split('-').map(time => {
    const [hours, minutes] = time.split(':').map(Number)
    const next = new Date(now)
    if (next.setHours(hours!, minutes, 0, 0) <= +now) next.setHours(hours! + 24, minutes)
    return +next - +now
  })
  return untilEnd! < untilStart! ? untilEnd! : 0
}

/** What each job does, for timers and pipelines. */
export const JOBS = {
  /** Without --yes, no member restarts. A cluster that is down fails the dry run, and must not delay the other clusters. */
  renew: async (start: Start): Promise<ExitCode> => {
    const plan = await start(pki, '--dry-run')
    return plan === EXIT.done || plan === EXIT.interrupted ? plan : start(pki, '--wait', '30m')
  },

  /** After one SIGTERM, the run finishes its current member. */
  defragment: async (start: Start, window: string): Promise<ExitCode> => {
    const left = timeLeft(window)
    if (!left)
      throw refused(
        `Not defragmenting: it is ${new Date().toTimeString().slice(0, 5)}, and the window is ${window}`,
        {
          next: [
            'if you have changed jobs.window, move the timer:',
            runbookCommand('20-jobs'),
            'or defragment now:',
            runbookCommand('14-maintenance', '--cluster', 'all'),
          ],
        },
      )
    using _ = setTimeout(() => process.kill(process.pid, 'SIGTERM'), left)
    return await start(maintenance, '--yes', '--wait', '30m')
  },

  /** Both runbooks always run, and each can fail the job. */
  drift: async (start: Start): Promise<ExitCode> => {
    const drift = await start(all, '--dry-run')
    return drift === EXIT.interrupted ? drift : (await start(status, '--quiet')) || drift
  },
}

/** The runbooks run in this process, so each signal reaches them exactly once. */
export const runJob = ({ own, hosts, cluster = 'all' }: Options<string>): Promise<ExitCode> => {
  const job = own.get('run')!
  if (!Object.hasOwn(JOBS, job))
    throw usage(`--run ${job} is not a job`, { next: `choose from ${Object.keys(JOBS).join(', ')}` })
  const start: Start = (runbook, ...words) =>
    main(runbook, [...words, '--cluster', cluster, '--hosts', hosts])
  return JOBS[job as keyof typeof JOBS](start, loadJobs(hosts).window ?? DEFAULT_WINDOW)
}
