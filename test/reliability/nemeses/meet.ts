import { underLoad } from '../load/load.ts'
import type { Lane, Passed } from '../part.ts'
import {
  begin,
  beginsChange,
  type Ended,
  endOf,
  mustChangeNothing,
  mustRun,
  readable,
  saidBy,
} from '../run.ts'
import { complaints } from './judge.ts'
import type { Nemesis } from './nemesis.ts'
import { eventually, type LabLane, labLane, type Stage } from './stage.ts'

const CHANGE = { book: '04-cluster', flags: ['--yes', '--wait', '2m'] }

/** The run that meets the fault, from before it begins until it has ended. */
const runWithFault = async (nemesis: Nemesis, stage: Stage): Promise<Ended> => {
  const { book, flags } = nemesis.run ?? CHANGE
  const { when = beginsChange } = nemesis
  if (when === 'before') await nemesis.inject(stage)
  const running = begin(book, stage.lab.inventory, flags)
  try {
    if (when !== 'before') {
      const event = await running.until(when)
      if (!event)
        throw new Error(`the run ended before the fault could strike: ${readable(await running.ended)}`)
      await nemesis.inject(stage, { running, event })
    }
    return await endOf(running, nemesis.withinMs)
  } finally {
    if (running.child.exitCode === null) running.child.kill('SIGKILL')
  }
}

/** The same command must now succeed, and leave nothing to do for all.ts. */
const converge = async (nemesis: Nemesis, { lab }: Stage): Promise<void> => {
  const { book, flags = [] } = nemesis.again ?? nemesis.run ?? CHANGE
  const rerun = () => mustRun(lab, book, flags)
  // status.ts does not wait for the leader election that follows a fault.
  await (book === 'status' ? eventually('the cluster is healthy', rerun) : rerun())
  await mustChangeNothing(lab, 'all', CHANGE.flags)
}

const runNemesis = async (nemesis: Nemesis, stage: Stage): Promise<Passed> => {
  const wrong: string[] = []
  const notes: (string | undefined)[] = []
  const load = { ...nemesis.load?.(stage), restores: nemesis.restores }
  const result = await underLoad(stage.lab, load, async () => {
    let ended: Ended
    try {
      if (!nemesis.run) stage.change()
      await nemesis.prepare?.(stage)
      ended = await runWithFault(nemesis, stage)
      wrong.push(...complaints(nemesis, ended))
      notes.push(await nemesis.check?.(stage, ended).catch(error => void wrong.push(error.message)))
    } finally {
      await nemesis.heal?.(stage)
    }
    await converge(nemesis, stage)
    return { exit: ended.exit ?? undefined, said: saidBy(ended) }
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
    cases: () => table.map(each => ({ ...each, part: 'nemeses', run: stage => runNemesis(each, stage) })),
    ...options,
  })
