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
 * One fault and what must come of it: a line of a table. Order: prepare, the run begins, inject, the run ends, check,
 * heal; then the same command must converge, `all` must find nothing to do, and no client may have lost anything.
 */
export type Nemesis = {
  /** `N2`. */
  id: string
  /** What is done to what: a sentence without a full stop. */
  title: string
  /** What runs meanwhile; a configuration change through the rolling gate unless said. `status` is a cluster at rest. */
  run?: { book: string; flags?: string[] }
  /** What must go well afterwards; the same command again unless said. */
  again?: { book: string; flags?: string[] }
  /** It brings back a snapshot: what was acknowledged since is not looked for. */
  restores?: boolean
  /** When the fault strikes: before the run begins, or at its first event that fits; its first mutation unless said. */
  when?: 'before' | ((event: Event) => boolean)
  /** Other clients than through every member and load balancer. */
  load?: (testbed: Testbed) => LoadOptions
  prepare?: (testbed: Testbed) => Promise<void>
  /** `struck` is there unless it strikes before the run. What passes by itself may be healed here at once. */
  inject: (testbed: Testbed, struck?: Struck) => Promise<void>
  heal?: (testbed: Testbed) => Promise<void>
  /** How the run that met it may end, null by a signal. Beside 0, the error must have a host, a state and a next step. */
  exits: readonly (number | null)[]
  /** What a person must be able to read when it did not end with 0, in whatever words of the run. */
  says?: readonly RegExp[]
  /** While the fault is still there; gives a note for the table. @throws Error that says what is not as it should be */
  check?: (testbed: Testbed, ended: RunResult) => Promise<string | undefined>
  /** The longest time without an acknowledged write that is usual, ms; more is told, and fails nothing. */
  gapMs: number
  /** How long the run may take from the fault to its end, ms; five minutes unless said. */
  withinMs?: number
}

/** What is not as it should be about how a run ended and what it said; none when all is well. Pure. */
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

/** The run that meets the fault, from before it begins until it has ended. */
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
