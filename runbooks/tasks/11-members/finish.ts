import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'

/** The steps after a change of the members are independent. So each step runs, also after a failure. @throws the first failure */
export async function finishAll({ cluster, options, report }: Run, steps: (() => unknown)[]) {
  const failures: Problem[] = []
  for (const step of steps)
    await Promise.resolve(step()).catch(error => {
      if (!(error instanceof Problem) || error.exit === EXIT.interrupted || options.dryRun) throw error
      failures.push(error)
    })
  const [first, ...others] = failures
  if (!first) return
  await report(others.map(({ message, details }) => warning(message, details)))
  const finish = ['The members are in place. Afterwards, finish this run:', runbookCommand('11-members')]
  const next = [first.details.next, finish, ...cluster.reminders.values()]
  throw new Problem(first.exit, first.message, { ...first.details, next })
}
