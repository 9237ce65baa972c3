import { stateOfStep } from '../errors/problem.ts'
import type { ChangeNote, Emit, StepStatus } from '../output/events.ts'
import { count } from '../util/text.ts'

type Heading = { name: string; number: string; title: string }

/** The fields of an event for this number of changes. A dry run changes nothing. */
export const countChanges = (changes: number, dryRun: boolean) =>
  dryRun ? { changed: 0, wouldChange: changes } : { changed: changes }

/** Emits the events for runbooks and steps, and counts their changes. */
export const trackProgress = (emit: Emit, dryRun = false) => {
  const counts = new Map<Heading, { steps: number; changed: number; ok: number }>()
  /** The running runbook is last, behind the runbooks that include it. */
  const stack: { runbook: Heading; changedBefore: number }[] = []
  const totals = { changed: 0, ok: 0 }
  let shown: Heading | undefined
  let failedStep: string | undefined
  let waitedMs = 0
  /** Milliseconds, without the time that the operator took to answer. */
  const clock = () => performance.now() - waitedMs

  const started = (name: string) => [...counts.keys()].find(one => one.name === name)

  const endSection = () => {
    if (!shown) return
    const { changed, ok } = counts.get(shown)!
    emit({
      event: 'runbook-end',
      number: shown.number,
      title: shown.title,
      ...countChanges(changed, dryRun),
      ok,
    })
    shown = undefined
  }
  const startSection = () => {
    const { runbook } = stack.at(-1)!
    if (shown !== runbook) {
      endSection()
      emit({ event: 'runbook', number: runbook.number, title: runbook.title })
    }
    shown = runbook
    return runbook
  }

  return {
    totals,
    startSection,
    endSection,
    failedStep: () => failedStep,
    hasStarted: ({ name }: Pick<Heading, 'name'>): boolean => started(name) !== undefined,
    /** Whether the running runbook has changed anything. */
    hasChanged: (): boolean => totals.changed > stack.at(-1)!.changedBefore,
    /** Whether the steps of this runbook, such as `05-pki`, have changed anything in this run. */
    hasChangesIn: (name: string): boolean =>
      [...counts].some(([one, { changed }]) => one.name === name && changed > 0),

    /** The steps of `work` belong to this runbook. */
    inRunbook: async (part: Heading, work: () => Promise<void>): Promise<void> => {
      const runbook = started(part.name) ?? part
      counts.getOrInsert(runbook, { steps: 0, changed: 0, ok: 0 })
      stack.push({ runbook, changedBefore: totals.changed })
      await work().finally(() => stack.pop())
      endSection()
    },

    /** Asks below the heading of the running runbook. The wait does not count as time of a step. */
    waitForAnswer: async <T>(ask: () => Promise<T>): Promise<T> => {
      startSection()
      const askedAt = performance.now()
      return ask().finally(() => {
        waitedMs += performance.now() - askedAt
      })
    },

    /** Shows that a step is running. Returns the function that ends it. */
    startStep: (title: string, hosts: string[]) => {
      const runbook = startSection()
      const own = counts.get(runbook)!
      const step = { runbook: runbook.name, n: ++own.steps, title }
      const startedAt = clock()
      emit({ event: 'step-start', ...step, hosts })
      return (status: StepStatus, changes: ChangeNote[]): void => {
        for (const sum of [own, totals]) {
          sum.changed += changes.length
          if (status === 'ok') sum.ok++
        }
        if (status === 'failed') failedStep = title
        const affected = [...new Set(changes.length ? changes.map(({ host }) => host) : hosts)]
        const ms = Math.round(clock() - startedAt)
        emit({ event: 'step-end', ...step, status, hosts: affected, changes, ms })
      }
    },

    /** Adds the changes of this run to the `state` line of an error. */
    stateAfter: (state?: string): string | undefined => {
      const parts = [...counts].flatMap(([{ number, title }, { changed }]) =>
        changed ? `${changed} in ${`${number} ${title}`.trim()}` : [],
      )
      if (!parts.length) return state
      const own = stateOfStep(state)
      const all = `so far this run has changed ${count(totals.changed, 'thing')}`
      return [own, parts.length > 1 ? `${all}: ${parts.join(', ')}` : all].filter(Boolean).join('; ')
    },
  }
}
export type Progress = ReturnType<typeof trackProgress>
