import { hostname } from 'node:os'
import { basename } from 'node:path'
import { interrupts } from '../../../lib/cli/interrupts.ts'
import type { Options } from '../../../lib/cli/options.ts'
import { prompter } from '../../../lib/cli/prompts.ts'
import { EXIT, type ExitCode } from '../../../lib/errors/exit-codes.ts'
import { type Advice, toProblem } from '../../../lib/errors/problem.ts'
import { EVENT_SCHEMA, emitter, jsonLines } from '../../../lib/output/events.ts'
import { terminal } from '../../../lib/output/terminal.ts'
import { factCache } from '../../../lib/steps/facts.ts'
import { countChanges, trackProgress } from '../../../lib/steps/progress.ts'
import type { Run, Runbook } from '../../../lib/steps/run.ts'
import { createSteps } from '../../../lib/steps/steps.ts'
import { launcher, locatePages } from '../../etcd/launcher/command-name.ts'

export type LocalRun = Pick<Run<string>, 'options' | 'check' | 'changeLocally' | 'agree' | 'report'> & {
  /** A step that leaves nothing behind, and does not count as a change. */
  testLocally: (title: string, work: () => Promise<void>) => Promise<void>
}

/** Gives a script the steps and the output of a run, without a cluster. The script returns its `next`. */
export const runOnThisMachine = async (
  runbook: Runbook,
  options: Options<string>,
  script: (run: LocalRun) => Promise<Advice>,
): Promise<ExitCode> => {
  const { hosts, dryRun, verbose } = options
  const shown = options.json ? jsonLines(process.stdout) : terminal({ stream: process.stdout, verbose })
  const emit = emitter([shown], { hosts, launcher, locatePages })
  const started = performance.now()
  const about = { cluster: hostname(), etcd: '', members: [], loadBalancers: [], inventory: basename(hosts) }
  emit({ event: 'start', schema: EVENT_SCHEMA, runbook: runbook.name, ...about, dryRun })

  const signals = interrupts(message => emit({ event: 'warning', message }))
  const prompts = prompter({ ...options, isStopping: signals.isAsked }, '', emit)
  const progress = trackProgress(emit, dryRun)
  const steps = createSteps({ options, emit, prompts, interrupts: signals }, progress, factCache(), () => {})
  const testLocally: LocalRun['testLocally'] = (title, work) =>
    steps.step(title, [], apply => apply(title, { temporary: true }, work))

  let [exit, next]: [ExitCode, Advice] = [EXIT.done, undefined]
  try {
    await progress.inRunbook(runbook, async () => {
      progress.startSection()
      next = await script({ ...steps.forRunbooks, options, testLocally })
    })
    if (dryRun && progress.totals.changed) [exit, next] = [EXIT.changesFound, undefined]
  } catch (error) {
    const { message, details, exit: code } = toProblem(error, runbook)
    exit = signals.isAsked() ? EXIT.interrupted : code
    const state = dryRun ? details.state : progress.stateAfter(details.state)
    emit({ event: 'error', exit, message, details: { ...details, state }, step: progress.failedStep() })
  }
  signals.dispose()
  const { changed, ok } = progress.totals
  const failed = Number(exit !== EXIT.done && exit !== EXIT.changesFound && exit !== EXIT.interrupted)
  const ms = Math.round(performance.now() - started)
  emit({ event: 'end', exit, ...countChanges(changed, dryRun), failed, hosts: 1, ms, ok, next })
  return exit
}
