import type { Case } from '../case.ts'
import type { TestLab } from '../lab.ts'
import { underLoad } from '../load/load.ts'
import { beginsChange, mustChangeNothing, mustRun, startRun } from '../run.ts'
import { labLane, type Testbed } from '../testbed.ts'
import { type Cut, cutDuring } from './cuts.ts'
import type { Known } from './durability.ts'

/** Flags of every run here; one member alone can't be restarted without downtime. */
const YES = ['--yes', '--allow-downtime', '--wait', '2m']

const converge = async (lab: TestLab, book: string): Promise<void> => {
  await mustRun(lab, book, YES)
  await mustChangeNothing(lab, 'all', YES)
}

const totalOutage = (n: number): Case<Testbed> => ({
  part: 'power cuts',
  id: `at once · ${n}`,
  title: 'All hosts lose power during a configuration change, while clients write',
  run: async ({ lab, members, balancers, change, inventory }) => {
    // Undo the settings of earlier cases.
    inventory(text => text)
    await converge(lab, 'all')
    const hosts = [...members, ...balancers]
    return underLoad(lab, {}, async () => {
      change()
      const running = startRun('04-cluster', lab.inventory, YES)
      await running.until(beginsChange)
      await Promise.all(hosts.map(host => lab.faults.cutPower(host)))
      running.child.kill('SIGKILL')
      await running.ended
      await Promise.all(hosts.map(host => lab.faults.boot(host)))
      await converge(lab, '04-cluster')
      return { exit: 0 }
    })
  },
})

/** The maximum number of runs to collect a group's cuts. */
const MOST_ROUNDS = 25

/** A run during which the power of single hosts is cut, on copies of their disks. */
type Group = {
  name: string
  title: string
  count: number
  book: string
  /** Creates work for the run. Can be called repeatedly. */
  before: (testbed: Testbed, round: number) => void
}

/** The runs that write files, in the order in which a new cluster needs them. */
const GROUPS: Group[] = [
  {
    name: 'chain',
    title: 'A host loses its power while all.ts creates a cluster',
    count: 12,
    book: 'all',
    // Create more work, in case the first run had too few cuts.
    before: (testbed, round) => {
      if (round) testbed.change()
    },
  },
  {
    name: 'change',
    title: 'A host loses its power while a configuration change is under way',
    count: 6,
    book: '04-cluster',
    before: testbed => testbed.change(),
  },
  {
    name: 'certificates',
    title: 'A host loses its power while certificates are reissued',
    count: 6,
    book: '05-pki',
    before: (testbed, round) =>
      testbed.inventory(text => text.replace(/^ {4}etcd:/m, `    pki: { organization: Round ${round} }\n$&`)),
  },
]

/** One case for each cut. The first case makes all cuts of the group. */
const casesOf = (group: Group, seed: number): Case<Testbed>[] => {
  const { name, title, count, book, before } = group
  let made: Promise<Cut[]> | undefined
  const make = async (testbed: Testbed): Promise<Cut[]> => {
    // With --resume or --only, the group that sets up the cluster may not have run.
    if (book !== 'all') await mustRun(testbed.lab, 'all', YES)
    const all: Cut[] = []
    const known = new Map<string, Known>()
    for (let round = 0; all.length < count && round < MOST_ROUNDS; round++) {
      before(testbed, round)
      const options = { count: count - all.length, seed: seed + round, known }
      const { cuts, ended } = await cutDuring(testbed.lab, book, YES, options)
      // A frozen member can look down.
      if (ended.exit !== 0) await mustRun(testbed.lab, book, YES)
      all.push(...cuts)
    }
    return all
  }
  return Array.from({ length: count }, (_, at) => ({
    part: 'power cuts' as const,
    id: `${name} · ${at + 1}`,
    title,
    run: async testbed => {
      made ??= make(testbed)
      const cut = (await made)[at]
      if (!cut) throw new Error('the run had no such moment')
      const where = `${cut.host}, as “${cut.at}”`
      if (cut.wrong.length) throw new Error(`${where}: ${cut.wrong.join('; ')}`)
      return { note: `${where}: ${cut.files} files, each old or new` }
    },
  }))
}

/** Power cuts of single hosts, on copies of their disks, and of all hosts at the same time. */
export const powerCuts = labLane({
  name: 'power',
  flags: ['--disks', 'file'],
  cases: seed => [...GROUPS.flatMap(group => casesOf(group, seed)), ...[1, 2].map(totalOutage)],
})
