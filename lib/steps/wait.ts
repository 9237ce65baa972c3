import { setTimeout as sleep } from 'node:timers/promises'
import { allProblems, Problem, type Problems, stopIf } from '../errors/problem.ts'
import { asValue } from '../ssh/read-error.ts'
import type { Cluster } from './host.ts'

/**
 * Repeats a check with new facts until it passes or `seconds` are over, and shows what it waits for.
 * Returns the remaining problems and warnings. A step that only lists its commands does not wait.
 * @throws Problem exit 1 if a read of the check still fails at the end
 */
export const waitFor = async (cluster: Cluster, check: () => Problems, seconds = 30): Promise<Problem[]> => {
  if (cluster.isPlan()) return []
  const deadline = Date.now() + seconds * 1000
  let shown: string | undefined
  for (;;) {
    let unread: Problem | undefined
    const problems = await allProblems(check()).catch(error => {
      unread = asValue(error)
      return [unread]
    })
    const failure = problems.find(({ level }) => level === 'fail')
    if (!failure) return problems

    const { exit, message, kind, details } = failure
    if (Date.now() >= deadline) {
      if (unread) throw unread
      const because = [details.because, `the wait timed out after ${seconds} s`].filter(Boolean).join('; ')
      return problems.with(
        problems.indexOf(failure),
        new Problem(exit, message, { ...details, kind, because }),
      )
    }
    if (message !== shown) cluster.showProgress(`waiting up to ${seconds} s. ${message}`)
    shown = message
    await sleep(100)
    cluster.facts.clear()
  }
}

/** Repeats a check inside a step, because a question can stay open for hours. A plan leaves it out. @throws the first failure */
export const recheck = async (cluster: Cluster, check: () => Problems): Promise<void> => {
  if (!cluster.isPlan()) await stopIf(check())
}
