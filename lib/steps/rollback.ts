import type { Advice } from '../errors/advice.ts'
import { EXIT } from '../errors/exit-codes.ts'
import { failed, firstFailure, Problem, type Problems } from '../errors/problem.ts'
import { showLog } from '../ssh/arguments.ts'
import { linesOf, names } from '../util/text.ts'
import { type Drift, scriptOf } from './ensure.ts'
import { type Host, lastLines, timedOut, whyTimedOut } from './host.ts'
import { type Script, sh } from './script.ts'

/** The `kind` of the failure of a host that is not rolled back. */
export const KEPT_CHANGE = 'kept-change'

export const UNVERIFIED = 'restart: its last change is not verified'
export const REQUESTED = 'restart on request'

/** How the change of one host is verified, and rolled back. */
export type Restart = {
  unit: string
  /** The files that the service reads at startup. Their old versions are kept for a rollback. */
  files: readonly string[]
  /** Advice for a host that is still starting after `timeout`. */
  onTimeout?: Advice
  /** Advice for a host that fails with its old files too. The change is then not the cause. */
  onFailedRollback?: (host: Host) => Promise<Advice>
  /** For files that apply immediately, such as certificates. `unit` then only names them, and `restart` tests them. */
  withoutRestart?: { onFailure: Advice }
  /** The work of a service that is still starting: `loading its database`. A timeout then causes no rollback. */
  startupTask?: (host: Host) => Promise<string | undefined>
  /** Why other hosts cannot rely on the restarted host. Use `waitFor` to give it time. */
  unavailable?: (host: Host) => Problems
  /** For a change that can lock out ssh: the host rolls back after `seconds`, unless `cancel` runs first. */
  rollbackTimer?: { seconds: number; cancel: Script }
}

/** Changes one host and verifies it, or rolls it back and throws. So an unverified change is never on two hosts. */
export const restartOrRollBack = async (
  { host, changes }: Drift,
  service: Restart,
  [commands, untilStarted]: [Script, Script?],
  { timeout, rollsBack }: { timeout: number; rollsBack: boolean },
  unchanged: Host[],
  endDrain?: () => Promise<unknown>,
): Promise<void> => {
  const { unit, files, onTimeout, startupTask, unavailable, rollbackTimer, withoutRestart } = service
  const restart = untilStarted
    ? sh`
        systemctl reset-failed ${unit} 2>/dev/null || :
        ${commands}
        mark_restarted ${unit}`
    : commands
  const run = (script: Script) =>
    host.change({ timeout, nothrow: true })`${script}`.catch(error => {
      if (!rollbackTimer || error.exit !== EXIT.unreachable) throw error
      const state = `${host.name} rolls back automatically within ${rollbackTimer.seconds} s`
      throw new Problem(error.exit, error.message, { ...error.details, state })
    })
  const commit = sh`
    ${rollbackTimer?.cancel ?? []}
    forget_old ${unit}`

  const others = unchanged.length ? `; ${names(unchanged)} unchanged` : ''

  const isResumed = changes.every(({ how }) => how === UNVERIFIED)
  const resume = untilStarted ? sh`if ! was_restarted ${unit}; then\n${restart}\nfi` : restart
  // This is one script, so it continues if the connection breaks.
  const changed = await run(sh`
    ${isResumed ? resume : [sh`keep_old ${unit} ${files}`, scriptOf(changes), restart]}
    ${untilStarted ?? []}`)
  const task = timedOut(changed) && (await startupTask?.(host))
  if (task)
    throw failed(`${host.name} is still ${task} after ${timeout} s`, {
      host: host.name,
      state: `${host.name} keeps starting with the change, which is not verified yet${others}`,
      next: onTimeout,
    })

  const problem = changed.ok && !host.cluster.isPlan() ? await firstFailure(unavailable?.(host)) : undefined
  if (changed.ok && !problem) {
    // Before the commit, so that the next run ends the drain of a killed run.
    await endDrain?.()
    const committed = await run(commit)
    if (committed.ok) return
    throw failed(`${host.name} did not keep the change`, {
      host: host.name,
      output: lastLines(committed),
      state: `the change on ${host.name} is not verified`,
      next: 'fix the cause, then run the same command again',
    })
  }

  const rollBack = sh`
    roll_back ${unit}
    systemctl daemon-reload
    ${restart}
    ${untilStarted ?? []}`
  const rolledBack = await run(sh`${rollsBack ? [rollBack, commit] : commit}`)
  const error = linesOf(rolledBack.stderr).at(-1) ?? whyTimedOut(rolledBack, timeout)
  // A service with a timer also changes hosts that were unhealthy before.
  const state = rolledBack.ok
    ? `${host.name} is rolled back${rollbackTimer ? '' : ' and healthy'}`
    : `the rollback of ${host.name} is not verified: ${error ?? `it exited with code ${rolledBack.exitCode}`}`
  const late = whyTimedOut(changed, timeout)
  const isPlain = changes.every(({ how }) => how === REQUESTED)
  const fault = isPlain ? 'failed after its restart' : 'did not accept the change'
  const retry = withoutRestart?.onFailure ?? [
    `find ${late ? 'what it waited for' : 'the cause'}, then run the same command again:`,
    showLog(host, unit, 50),
  ]
  throw failed(`${host.name} ${late ? 'was not healthy in time' : fault}`, {
    host: host.name,
    command: withoutRestart ? undefined : `restart ${unit}`,
    output: problem
      ? [problem.message, problem.details.output].filter(Boolean).join('\n')
      : lastLines(changed),
    because: late ?? problem?.details.because,
    ...(rollsBack
      ? { state: state + others }
      : { state: `${host.name} keeps the change`, kind: KEPT_CHANGE }),
    next: (!rolledBack.ok && (await service.onFailedRollback?.(host))) || retry,
  })
}
