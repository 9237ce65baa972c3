import { labPaths } from '../../lab/paths.ts'
import type { Case, Lane, Outcome, Suite } from '../case.ts'
import { withLab } from '../lab.ts'
import { keyOf } from '../results.ts'
import { mustRun } from '../run.ts'
import { type Testbed, testbedOf, withSettings } from '../testbed.ts'
import type { Program } from './client.ts'
import { MIGRATION, MOVE, setUpByHand } from './migration.ts'
import { OPERATIONS, type Operation } from './operations.ts'
import { operatorOf, type Started } from './operator.ts'
import { PROGRAMS } from './programs.ts'
import { outcomeOf } from './table.ts'

/** Operations that share a lab. */
type Series = {
  lab: string
  flags: string[]
  /** Starts the cluster. Returns a folder if the programs cannot start with their own folders. */
  setUp: (testbed: Testbed) => Promise<string | undefined>
  operations: Operation[]
}

/** The host etcd4 joins later. */
const writeInventory = ({ inventory }: Testbed, programs: Program[]) => {
  const entries = [...programs.map(({ user, access }) => `${user}: ${access}`), 'billing: /billing/']
  const access = `    authentication: false\n    access:\n${entries.map(entry => `      ${entry}\n`).join('')}`
  inventory(
    text => withSettings(text, ['config: { snapshot-count: 20000 }']).replace('etcd4:', '# etcd4:') + access,
  )
}

const SERIES: Series[] = [
  {
    lab: 'rel-clients',
    flags: ['--members', '4', '--etcd', '3.4.23'],
    setUp: async ({ lab }): Promise<undefined> => {
      await mustRun(lab, 'all')
    },
    operations: OPERATIONS,
  },
  { lab: 'rel-migration', flags: ['--lbs', '0'], setUp: setUpByHand, operations: MIGRATION },
  {
    lab: 'rel-move',
    flags: ['--members', '6', '--lbs', '0'],
    setUp: testbed => setUpByHand({ ...testbed, members: testbed.members.slice(0, 3) }),
    operations: MOVE,
  },
]

const runSeries = async (suite: Suite, { lab, flags, setUp, operations }: Series) => {
  let testbed: Testbed
  const clients: Started[] = []
  const pending = [...operations]

  const perform = async (operation: Operation): Promise<Outcome> => {
    const skipped = pending.splice(0, pending.indexOf(operation) + 1).slice(0, -1)
    for (const { isPrerequisite, run } of skipped) if (isPrerequisite) await run(operatorOf(testbed, clients))
    const operator = operatorOf(testbed, clients)
    await operation.run(operator)
    return outcomeOf(operator.measured, operation.mayDisturb)
  }
  const cases = operations.map(
    (operation): Case => ({
      part: 'clients',
      id: `G4 ${operation.id}`,
      title: operation.title,
      run: () => perform(operation),
    }),
  )
  if (!suite.mine(cases.map(keyOf))) return suite.run(cases)

  const programs = PROGRAMS.filter(({ missing }) => !missing?.())
  await withLab(lab, flags, async hosts => {
    testbed = testbedOf(hosts)
    writeInventory(testbed, programs)
    const firstFolder = await setUp(testbed)
    const [pki] = labPaths(lab).leftBehind
    try {
      for (const program of programs) {
        const folder = `${pki}/access/${program.user}`
        const client = await program.start(lab, firstFolder ?? folder)
        clients.push({ ...program, ...client, update: (next = folder) => client.update(next) })
      }
      await suite.run(cases)
    } finally {
      await Promise.all(clients.map(client => client.stop?.()))
    }
  })
}

/** Real programs use a cluster while every runbook runs. */
export const realClients: Lane = {
  name: 'clients',
  quick: false,
  run: async suite => {
    for (const series of SERIES) await runSeries(suite, series)
  },
}
