import { limiter } from '../util/functions.ts'
import type { ResourcesOf } from './ensure.ts'
import type { Host } from './host.ts'
import { type RollingOptions, rolling, type Service } from './rolling-restart.ts'
import type { Apply, Steps } from './steps.ts'

/** The arguments of `rolling`, for one host. */
export type Turn = RollingOptions & { title: string; host: Host; resourcesOf: ResourcesOf; service: Service }

/** `meet` returns when each of the tasks has called it, or has left. */
const meetingOf = (tasks: number) => {
  const waiting: (() => void)[] = []
  const release = () => {
    if (waiting.length === tasks) for (const resume of waiting.splice(0)) resume()
  }
  return {
    meet: (): Promise<void> =>
      new Promise(resume => {
        waiting.push(resume)
        release()
      }),
    leave: (): void => {
      tasks--
      release()
    },
  }
}

/**
 * Runs these turns at the same time, as one step. Each is verified and rolled back on its own, and none may ask a question.
 * Returns the error of each turn that has failed.
 * @throws Problem exit 130 if Ctrl-C came before the step
 */
export async function together(steps: Steps, title: string, turns: Turn[]): Promise<Map<Turn, unknown>> {
  // The checks of any other service, such as that of quorum, hold only for one host at a time.
  if (turns.some(({ service }) => !service.withoutRestart))
    throw new TypeError('restart a service with rolling')
  const { dryRun } = steps.options
  const hosts = [...new Map(turns.map(({ host }) => [host.name, host])).values()]
  const errors = new Map<Turn, unknown>()
  // All turns read, then test, then change. So no restart spoils the reads of another turn, or its test of the old state.
  const { meet, leave } = meetingOf(turns.length)
  const inPhase = async () => dryRun || meet()
  const inOrder = limiter(dryRun ? 1 : turns.length)

  const take = (turn: Turn, apply: Apply, confirm: () => Promise<void>) => {
    const applyInPhase: Apply = async (...words) => {
      await inPhase()
      try {
        await apply(...words)
      } finally {
        await inPhase()
      }
    }
    const own: Steps = {
      ...steps,
      step: async (_title, _hosts, body) => {
        await body(applyInPhase, confirm)
      },
      mutate: (...words) => inPhase().then(() => steps.mutate(...words)),
    }
    return rolling(own, turn.title, [turn.host], turn.resourcesOf, turn.service, turn)
      .catch(error => errors.set(turn, error))
      .finally(leave)
  }

  const body = async (apply: Apply, confirm: () => Promise<void>) => {
    if (turns.length > 1) steps.log.shared = { title, machines: turns.map(({ host }) => host.machine) }
    if (turns.length > 1 && dryRun)
      steps.emit({ event: 'note', message: 'order: all at the same time, each verified on its own' })
    await Promise.all(turns.map(turn => inOrder(() => take(turn, apply, confirm))))
    steps.log.shared = undefined
    if (errors.size) throw errors.values().next().value
  }
  await steps.step(title, hosts, body).then(
    // The step has excused the first error, in a dry run.
    () => errors.delete(errors.keys().next().value!),
    error => {
      if (!errors.size) throw error
    },
  )
  for (const [turn, error] of errors) if (steps.excuse(error)) errors.delete(turn)
  return errors
}
