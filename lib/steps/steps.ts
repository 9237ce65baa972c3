import { setImmediate } from 'node:timers/promises'
import type { Interrupts } from '../cli/interrupts.ts'
import type { Options } from '../cli/options.ts'
import type { Prompter } from '../cli/prompts.ts'
import { adviceLines } from '../errors/advice.ts'
import { EXIT } from '../errors/exit-codes.ts'
import {
  allProblems,
  failed,
  NOT_SET_UP,
  PERMANENT,
  Problem,
  type Problems,
  toProblem,
  warning,
} from '../errors/problem.ts'
import type { ChangeNote, Emit, StepStatus } from '../output/events.ts'
import { remarkOf } from '../output/lines.ts'
import { commandLog } from './command-log.ts'
import type { FactCache } from './facts.ts'
import { COMMAND_TIMEOUT, type Host, onAll } from './host.ts'
import { AVOID_LOSS, trackLosses } from './losses.ts'
import type { Progress } from './progress.ts'

/** The operator's side of a run. */
export type Terminal = {
  options: Options<string>
  emit: Emit
  prompts: Prompter
  interrupts: Pick<Interrupts, 'checkpoint' | 'busy'>
  ctrlC?: AbortSignal
}

type ChangeOptions = {
  /** Seconds that Ctrl-C announces as its longest wait. Each command has its own timeout. */
  timeout?: number
  /** What changes, for the dry run and the report. The default is the title. */
  notes?: ChangeNote[]
  /** Nothing of this step outlasts the run. So it does not count as a change, and it also runs in a dry run. */
  temporary?: boolean
}
type Work<One> = (host: One) => Promise<unknown>

/** Runs `work` with the right to change hosts. */
export type Apply = (title: string, options: ChangeOptions, work: () => Promise<unknown>) => Promise<void>

const stopsDryRun = (error: unknown) =>
  error instanceof Problem &&
  (error.exit === EXIT.interrupted || error.exit === EXIT.unreachable || error.kind === PERMANENT)

/** The warning of a dry run about a refusal that its planned changes may lift. */
export const mayBeRefused = ({ message, details }: Problem): Problem =>
  warning(`The real run would be refused, unless its earlier steps fix this:\n${message}`, {
    ...details,
    state: undefined,
  })

/** Creates the steps of one run. `requireLock` throws unless this run may change the hosts. `ownFile` is as in `Runbook`. */
export const createSteps = (
  { options, emit, prompts, interrupts }: Terminal,
  progress: Progress,
  facts: FactCache,
  requireLock: (step: string) => void,
  ownFile?: string,
) => {
  const { dryRun } = options
  const shown = new Set<string>()
  let lastChange = 'the first checks'
  const log = commandLog(emit)
  let isStoppable = true
  const checkpoint = () => void (isStoppable && interrupts.checkpoint(lastChange))
  const withoutCheckpoints = (work: () => Promise<void>) => {
    isStoppable = false
    return work().finally(() => {
      isStoppable = true
    })
  }

  /** Whether the changes that this dry run has planned remove the problem, for example because they are its only advice. */
  const isFixPlanned = ({ kind, details }: Problem) => {
    if (kind === PERMANENT) return false
    if (kind === NOT_SET_UP) return progress.totals.changed > 0
    const [only, ...more] = adviceLines(details.next)
    return (
      only && !more.length && 'runbook' in only && !only.args.length && progress.hasChangesIn(only.runbook)
    )
  }

  /** In a dry run, a problem may exist only because earlier changes were not made. Then the dry run continues. */
  const excuse = (error: unknown): boolean => {
    if (!dryRun || !progress.totals.changed || !(error instanceof Problem) || stopsDryRun(error)) return false
    if (error.exit === EXIT.refused && !isFixPlanned(error))
      emit({ event: 'warning', ...remarkOf(mayBeRefused(error)) })
    else emit({ event: 'note', message: `this is checked again after the changes above: ${error.message}` })
    return true
  }

  /** Lists the commands of a step. Its work may need a result that only a real run has. */
  const plan = (title: string, work: () => Promise<unknown>) =>
    log.during(title, true, work).catch(error => {
      if (stopsDryRun(error)) throw error
      if (error?.exit === EXIT.refused) return report(mayBeRefused(error))
      // JSON.parse fails on the empty output of a skipped command.
      const needsResult = error instanceof Problem || error?.message === 'Unexpected end of JSON input'
      if (ownFile && !needsResult) {
        const { message, details } = toProblem(error, { ownFile })
        const state = 'this dry run skips the commands of a step, so their output is empty'
        throw failed(message, { ...details, state, kind: PERMANENT })
      }
      const cause = error instanceof Problem ? `: ${toProblem(error, { ownFile }).message}` : ''
      emit({ event: 'note', message: `its remaining commands depend on earlier results${cause}` })
    })

  /** The hosts can change while the operator thinks, so they are read again afterwards. */
  const ask = async (question: string, prompt: (question: string) => Promise<void>) => {
    if (dryRun) return
    checkpoint()
    requireLock(question)
    return progress.waitForAnswer(() => prompt(question)).finally(facts.clear)
  }

  /** Shows a step and its result. `confirm` asks the question of --confirm, once. */
  const step = async (
    stepTitle: string,
    hosts: { name: string }[],
    body: (apply: Apply, confirm: () => Promise<void>) => Promise<unknown>,
  ): Promise<void> => {
    checkpoint()
    const end = progress.startStep(
      stepTitle,
      hosts.map(({ name }) => name),
    )
    const changes: ChangeNote[] = []
    let mustAsk = options.confirm
    let isPlanned = false
    const confirm = async () => {
      checkpoint()
      requireLock(stepTitle)
      if (mustAsk) await ask(stepTitle, prompts.before)
      mustAsk = false
    }

    const apply: Apply = async (title, { timeout = COMMAND_TIMEOUT, notes = [], temporary }, work) => {
      await confirm()
      if (dryRun && !temporary) {
        if (hosts.length) await plan(title, work)
        log.planned.push(...notes)
      } else {
        const what = `“${log.shared?.title ?? title}”`
        interrupts.busy(what, timeout)
        await log.during(title, false, work).finally(() => hosts.length && facts.expire())
        lastChange = what
      }
      if (!temporary) changes.push(...notes)
      isPlanned ||= dryRun && !temporary
    }

    const status = (ifUnchanged: StepStatus): StepStatus => {
      if (isPlanned) return 'would-change'
      return changes.length ? 'changed' : ifUnchanged
    }

    try {
      await body(apply, confirm)
      end(status('ok'), changes)
    } catch (error) {
      if (excuse(error)) return end(status('skipped'), changes)
      end(error instanceof Problem && error.exit === EXIT.interrupted ? status('skipped') : 'failed', changes)
      throw error
    }
  }

  /** Runs `work` on each host, between the two events that mark a change there. */
  const mutate = <One extends Host>(title: string, hosts: One[], notes: ChangeNote[], work: Work<One>) => {
    log.changing.add(hosts)
    return onAll(hosts, async host => {
      if (log.isPlan()) return work(host)
      const resources = notes.filter(note => note.host === host.name && note.what !== 'action')
      const what = resources.length ? resources.map(note => note.what) : [title]
      const about = { host: host.name, step: title, what }
      emit({ event: 'mutation', phase: 'begin', ...about, changes: resources })
      await work(host).finally(() => emit({ event: 'mutation', phase: 'end', ...about }))
    }).finally(() => log.changing.delete(hosts))
  }

  const report = async (...problems: Problems[]): Promise<void> => {
    for (const problem of await allProblems(problems)) {
      const remark = remarkOf(problem)
      if (shown.has(JSON.stringify(remark))) continue
      shown.add(JSON.stringify(remark))
      progress.startSection()
      emit({ event: problem.level === 'info' ? 'note' : 'warning', ...remark })
    }
  }

  const change = async <One extends Host>(
    title: string,
    hosts: One[],
    work: Work<One>,
    more: ChangeOptions = {},
  ) => {
    if (!hosts.length) return
    const { notes = hosts.map(({ name }) => ({ host: name, what: 'action', how: title })) } = more
    await step(title, hosts, apply =>
      apply(title, { ...more, notes }, () => mutate(title, hosts, notes, work)),
    )
  }

  const localStep = (title: string, work: () => unknown, more: ChangeOptions, inMemory: boolean) => {
    const { notes = [{ host: 'here', what: 'action', how: title }] } = more
    // Without a turn of the event loop, many such steps would delay signals and the heartbeat of the lock.
    const start = () => setImmediate().then(work)
    return step(title, [], async apply => {
      await apply(title, { ...more, notes }, start)
      if (inMemory) await start()
    })
  }

  /** The refusals that a dry run has passed, to show its remaining steps. */
  const refusals: Problem[] = []
  const foresee = async (...checks: Problems[]) => {
    const problems = await allProblems(checks)
    refusals.push(...problems.filter(({ level }) => level === 'fail'))
    await report(problems.filter(({ level }) => level !== 'fail'))
  }

  /** Warns of the foreseen refusals that the advice of the final error does not lift. */
  const showOtherRefusals = async (error: unknown) => {
    const adviceOf = ({ details }: Problem) => JSON.stringify(details.next)
    const others = new Map(refusals.map(one => [adviceOf(one), one]))
    if (error instanceof Problem) others.delete(adviceOf(error))
    for (const { message, details } of others.values())
      await report(
        warning(`The real run would also be refused for this:\n${message}`, { ...details, state: undefined }),
      )
  }

  /** Ends a dry run as the real run would end. @throws the first foreseen refusal */
  const endPreview = async () => {
    const [first] = refusals
    if (!first) return
    await showOtherRefusals(first)
    throw new Problem(first.exit, first.message, { ...first.details, state: undefined, kind: PERMANENT })
  }

  const forRunbooks = {
    /** Stops the run if a check finds a problem. Warnings and notices are only shown. `false` and `[]` do not apply. */
    check: async (title: string, ...checks: Problems[]): Promise<void> => {
      if (checks.flat().every(one => one === false)) return
      const willBeSetUp = dryRun && progress.totals.changed > 0
      const found = allProblems(checks).then(all =>
        all.filter(({ kind }) => !willBeSetUp || kind !== NOT_SET_UP),
      )
      const settled = found.catch(() => undefined)
      // Included runbooks repeat some checks. A check that passes again is not shown again.
      if (shown.has(title) && (await settled)?.every(({ level }) => level !== 'fail')) return report(found)
      shown.add(title)
      await step(title, [], async () => {
        const problems = await found
        const failures = problems.filter(({ level }) => level === 'fail')
        await report(problems.filter(({ level }) => level === 'info' || (failures[0] && level === 'warn')))
        if (failures[0])
          throw new Problem(failures[0].exit, failures.map(one => one.message).join('\n'), {
            ...failures[0].details,
            kind: failures[0].kind,
          })
      })
      await report((await settled)?.filter(({ level }) => level === 'warn'))
    },

    /** Like `check`, for a refusal that only the operator can lift. A dry run first shows its remaining steps. */
    checkRealRun: (title: string, ...checks: Problems[]): Promise<void> =>
      dryRun ? foresee(checks) : forRunbooks.check(title, ...checks),

    /**
     * Changes these hosts at the same time. Without hosts there is no step.
     * A dry run also calls `work`, to list its commands. So `work` may change something only with `host.change` or zx's `$`.
     */
    change,

    /** Changes files on the operator's machine. A dry run only shows the title. */
    changeLocally: (title: string, work: () => unknown, more: ChangeOptions = {}): Promise<void> =>
      localStep(title, work, more, false),

    /** Like `changeLocally`, for work that changes only `cluster.store`. A dry run also calls it, so later steps see its files. */
    changeStore: (title: string, work: () => unknown, more: ChangeOptions = {}): Promise<void> =>
      localStep(title, work, more, dryRun),

    /** Tests the result, if this runbook has changed anything. `work` is as in `change`. */
    verify: async <One extends Host>(title: string, hosts: One[], work: Work<One>): Promise<void> => {
      if (progress.hasChanged()) await change(title, hosts, work, { notes: [] })
    },

    /** Asks before something that clients notice. --yes answers it. @throws Problem exit 130 if the answer is no */
    agree: (question: string): Promise<void> => ask(question, prompts.agree),

    /** Asks for the cluster's name. --yes does not answer it. @throws Problem exit 130 for any other answer */
    agreeByName: (question: string): Promise<void> => ask(question, prompts.typed),

    /** Shows warnings and notices, each once in a run. */
    report,

    /** Names what changes take away, for a runbook that asks before the step. */
    losses: trackLosses(
      report,
      question => ask(question, text => prompts.agree(text, AVOID_LOSS)),
      question => ask(question, prompts.typed),
    ),
  }
  return {
    forRunbooks,
    step,
    checkpoint,
    withoutCheckpoints,
    mutate,
    excuse,
    isFixPlanned,
    foresee,
    showOtherRefusals,
    endPreview,
    options,
    emit,
    progress,
    log,
  }
}
export type Steps = ReturnType<typeof createSteps>
