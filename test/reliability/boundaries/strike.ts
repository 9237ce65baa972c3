import type { ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { attempt } from '../../../lib/util/functions.ts'
import type { TestLab } from '../lab.ts'
import { signal } from '../operators/connections.ts'

/** What is killed: the runbook itself, its connections, or the host that it is changing. */
export type Target = 'process' | 'ssh' | 'host'

export const TARGETS: Record<Target, string> = {
  process: 'The runbook is killed',
  ssh: 'Its connections are killed',
  host: 'The host it works on loses its power',
}

const procFile = (path: string): string => attempt(() => readFileSync(path, 'utf8')) ?? ''

/** The pids of the ssh processes that a process has started; man 5 proc, /proc/pid/task/tid/children. */
const connectionsOf = (pid: number): number[] =>
  procFile(`/proc/${pid}/task/${pid}/children`)
    .split(' ')
    .filter(child => child && procFile(`/proc/${child}/comm`).trim() === 'ssh')
    .map(Number)

/** Kills at once; what it returns ends when the kill is done. `host` is the one at work, if one is. */
export const strike = async (
  target: Target,
  lab: TestLab,
  child: ChildProcess,
  host: string | undefined,
): Promise<void> => {
  if (target === 'process') child.kill('SIGKILL')
  else if (target === 'ssh') signal(connectionsOf(child.pid!), 'SIGKILL')
  else if (host) await lab.faults.off(host)
}
