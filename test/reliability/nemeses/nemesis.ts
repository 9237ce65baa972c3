import type { Event } from '../../../lib/output/events.ts'
import type { Lane, Passed } from '../case.ts'
import { type LoadOptions, underLoad } from '../load/load.ts'
import {
  beginsChange,
  endOf,
  errorOf,
  mustChangeNothing,
  mustRun,
  outputOf,
  type Running,
  type RunResult,
  startRun,
} from '../run.ts'
import { eventually, type LabLane, labLane, type Testbed } from '../testbed.ts'

/** The event a run was at when the fault struck. */
export type Struck = { running: Running; event: Event }

/**
 * A fault and its expected result. The order is: prepare, start the run, inject, wait, check, heal. Then the same
 * command must converge, all.ts must change nothing, and no write may be lost.
 */
export type Nemesis = {
  /** `N2`. */
  id: string
  /** A sentence without a full stop. */
  title: string
  /** The run during the fault. The default is a rolling restart. Use `status` for an idle cluster. */
  run?: { book: string; flags?: string[] }
  /** The run that must succeed afterwards. The default is the same command. */
  again?: { book: string; flags?: string[] }
  /** The case restores a snapshot, so later writes may be lost. */
  restores?: boolean
  /** When to inject: before the run, or at the first matching event. The default is the first mutation. */
  when?: 'before' | ((event: Event) => boolean)
  /** Overrides the clients, which by default use all endpoints. */
  load?: (testbed: Testbed) => LoadOptions
  prepare?: (testbed: Testbed) => Promise<void>
  /** `struck` is undefined before the run. A transient fault can also be healed here. */
  inject: (testbed: Testbed, struck?: Struck) => Promise<void>
  heal?: (testbed: Testbed) => Promise<void>
  /** The allowed exit codes, with null for a signal. An error must have a host, a state and a next step. */
  exits: readonly (number | null)[]
  /** The text that a failed run must print. */
  says?: readonly RegExp[]
  /** Runs while the fault is present, and returns a note for the table. @throws Error */
  check?: (testbed: Testbed, ended: RunResult) => Promise<string | undefined>
  /** The usual longest gap, in ms. A longer gap is reported, but does not fail. */
  gapMs: number
  /** The timeout from the fault to the end of the run, in ms. The default is five minutes. */
  withinMs?: number
}

/** The mismatches in a run's exit code and output. */
export const complaints = (nemesis: Pick<Nemesis, 'exits' | 'says'>, ended: RunResult): string[] => {
  const text = outputOf(ended)
  const wrong: string[] = []
  if (!nemesis.exits.includes(ended.exit))
    wrong.push(`the run ended with ${ended.exit}, not with ${nemesis.exits.join(' or ')}: ${text}`)
  if (ended.exit === 0 || ended.exit === null) return wrong
  for (const pattern of nemesis.says ?? [])
    if (!pattern.test(text)) wrong.push(`nothing of ${pattern} in what the run said: ${text}`)
  const errors = ended.events.flatMap(event => (event.event === 'error' ? [event] : []))
  const told = ended.events.some(({ event }) => event === 'error' || event === 'status')
  if (!told) wrong.push(`no error and no status was told: ${text}`)
  // The error of status sums up findings, each of which has its own next step.
  if (ended.events.some(({ event }) => event === 'status')) return wrong
  for (const { message, details } of errors) {
    if (!details.state) wrong.push(`no word about what state things are in: ${message}`)
    if (!details.next) wrong.push(`no word about what to type next: ${message}`)
  }
  return wrong
}

const CHANGE = { book: '04-cluster', flags: ['--yes', '--wait', '2m'] }

/** Runs the runbook, and injects the fault. */
const runWithFault = async (nemesis: Nemesis, testbed: Testbed): Promise<RunResult> => {
  const { book, flags } = nemesis.run ?? CHANGE
  const { when = beginsChange } = nemesis
  if (when === 'before') await nemesis.inject(testbed)
  const running = startRun(book, testbed.lab.inventory, flags)
  try {
    if (when !== 'before') {
      const event = await running.until(when)
      if (!event)
        throw new Error(`the run ended before the fault could strike: ${outputOf(await running.ended)}`)
      await nemesis.inject(testbed, { running, event })
    }
    return await endOf(running, nemesis.withinMs)
  } finally {
    if (running.child.exitCode === null) running.child.kill('SIGKILL')
  }
}

/** The same command must now succeed, and leave nothing to do for all.ts. */
const converge = async (nemesis: Nemesis, { lab }: Testbed): Promise<void> => {
  const { book, flags = [] } = nemesis.again ?? nemesis.run ?? CHANGE
  const rerun = () => mustRun(lab, book, flags)
  // status.ts does not wait for the leader election that follows a fault.
  await (book === 'status' ? eventually('the cluster is healthy', rerun) : rerun())
  await mustChangeNothing(lab, 'all', CHANGE.flags)
}

const runNemesis = async (nemesis: Nemesis, testbed: Testbed): Promise<Passed> => {
  const wrong: string[] = []
  const notes: (string | undefined)[] = []
  const load = { ...nemesis.load?.(testbed), restores: nemesis.restores }
  const result = await underLoad(testbed.lab, load, async () => {
    let ended: RunResult
    try {
      if (!nemesis.run) testbed.change()
      await nemesis.prepare?.(testbed)
      ended = await runWithFault(nemesis, testbed)
      wrong.push(...complaints(nemesis, ended))
      notes.push(await nemesis.check?.(testbed, ended).catch(error => void wrong.push(error.message)))
    } finally {
      await nemesis.heal?.(testbed)
    }
    await converge(nemesis, testbed)
    return { exit: ended.exit ?? undefined, said: errorOf(ended) }
  })
  if (wrong.length) throw new Error(wrong.join('\n'))
  const gap = result.seen.longestGapMs
  if (gap > nemesis.gapMs) notes.push(`no write was acknowledged for ${gap} ms (usual: ${nemesis.gapMs} ms)`)
  return { ...result, note: notes.filter(Boolean).join('; ') || undefined }
}

/** A lane that sets up a cluster, and then injects one fault after another. */
export const nemesisLane = (name: string, table: Nemesis[], options?: Partial<LabLane>): Lane =>
  labLane({
    name,
    before: lab => mustRun(lab, 'all'),
    cases: () => table.map(each => ({ ...each, part: 'nemeses', run: testbed => runNemesis(each, testbed) })),
    ...options,
  })
