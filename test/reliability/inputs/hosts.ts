import type { Passed } from '../case.ts'
import { difference, fingerprintOf } from '../fingerprint.ts'
import { beginsChange, mustChangeNothing, mustRun, type RunResult, startRun } from '../run.ts'
import { labLane, type Testbed } from '../testbed.ts'
import { caseOf, exitOf, type OnHosts } from './entry.ts'
import { complaintsAbout, sentenceOf, wordsOf } from './output.ts'
import { entries } from './table.ts'

const bookOf = ({ book, of }: OnHosts): string => book ?? (of === 'a cluster' ? 'all' : '00-preflight')
const flagsOf = ({ flags, of }: OnHosts): string[] =>
  flags ?? (of === 'a cluster' ? ['--yes'] : ['--verbose'])

/** Runs the runbook, and compares the hosts before and after. */
const runEntry = async (
  entry: OnHosts,
  testbed: Testbed,
): Promise<{ ended: RunResult; differs: string[] }> => {
  const { lab } = testbed
  const { env, descriptors, meanwhile } = entry
  const before = meanwhile ? [] : await fingerprintOf(lab, [])
  const running = startRun(bookOf(entry), lab.inventory, flagsOf(entry), { env, descriptors })
  if (meanwhile) {
    const found = await running.until(beginsChange)
    if (found) await meanwhile(testbed, running)
  }
  const ended = await running.ended
  return { ended, differs: meanwhile ? [] : difference(before, await fingerprintOf(lab, [])) }
}

/** Tests an input on a lab, then reverts it. @throws Error with all mismatches */
const tryOnHosts = async (entry: OnHosts, testbed: Testbed): Promise<Passed> => {
  const complaints: string[] = []
  let words = ''
  let exit: number | null = null
  try {
    await entry.arrange(testbed)
    const { ended, differs } = await runEntry(entry, testbed)
    words = wordsOf(ended)
    exit = ended.exit
    complaints.push(...complaintsAbout({ exit, words }, { exit: exitOf(entry), says: entry.says }))
    if (differs.length) complaints.push(`the run changed hosts:\n${differs.slice(0, 12).join('\n')}\n`)
  } finally {
    await entry.undo?.(testbed)
    testbed.inventory(text => text)
  }
  if (entry.meanwhile)
    await mustRun(testbed.lab, bookOf(entry), flagsOf(entry))
      .then(() => mustChangeNothing(testbed.lab, bookOf(entry), flagsOf(entry)))
      .catch(error => complaints.push(error.message))
  if (complaints.length) throw new Error(`${complaints.join('; ')}. It said:\n${words.slice(0, 2000)}`)
  return { exit: exit ?? undefined, said: sentenceOf(words, entry.says) }
}

const entriesFor = (of: OnHosts['of']) =>
  entries.filter(entry => entry.kind === 'hosts').filter(entry => entry.of === of)

/** The inputs for empty hosts, then those for a running cluster. */
export const hostInputs = labLane({
  name: 'inputs hosts',
  // Later runs of preflight then have nothing to change.
  before: lab => mustRun(lab, '00-preflight'),
  cases: () => {
    let cluster: Promise<unknown> | undefined
    return [...entriesFor('empty hosts'), ...entriesFor('a cluster')].map(entry =>
      caseOf(entry, async (testbed: Testbed) => {
        if (entry.of === 'a cluster') cluster ??= mustRun(testbed.lab, 'all')
        await cluster
        return tryOnHosts(entry, testbed)
      }),
    )
  },
})
