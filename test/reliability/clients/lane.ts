import { labPaths } from '../../lab/paths.ts'
import type { Case, Lane, Outcome } from '../case.ts'
import { withLab } from '../lab.ts'
import { keyOf } from '../results.ts'
import { mustRun } from '../run.ts'
import { type Testbed, testbedOf, withSettings } from '../testbed.ts'
import type { Program } from './client.ts'
import { OPERATIONS, type Operation } from './operations.ts'
import { operatorOf, type Started } from './operator.ts'
import { PROGRAMS } from './programs.ts'
import { outcomeOf } from './table.ts'

const LAB = 'rel-clients'

const isInstalled = ({ name, missing }: Program) => {
  const advice = missing?.()
  if (advice) console.log(`${name} is not run: ${advice}`)
  return !advice
}

/** Sets up three members, and writes the folders of the programs. The host etcd4 joins later. */
const setUp = async ({ lab, inventory }: Testbed, programs: Program[]) => {
  const entries = [...programs.map(({ user, access }) => `${user}: ${access}`), 'billing: /billing/']
  const access = `    authentication: false\n    access:\n${entries.map(entry => `      ${entry}\n`).join('')}`
  inventory(
    text => withSettings(text, ['config: { snapshot-count: 20000 }']).replace('etcd4:', '# etcd4:') + access,
  )
  await mustRun(lab, 'all')
  await mustRun(lab, '13-client-access')
}

/** Real programs use one cluster while every runbook runs. */
export const realClients: Lane = {
  name: 'clients',
  quick: false,
  run: async suite => {
    let testbed: Testbed
    const clients: Started[] = []
    const pending = [...OPERATIONS]

    const perform = async (operation: Operation): Promise<Outcome> => {
      const skipped = pending.splice(0, pending.indexOf(operation) + 1).slice(0, -1)
      for (const { isPrerequisite, run } of skipped)
        if (isPrerequisite) await run(operatorOf(testbed, clients))
      const operator = operatorOf(testbed, clients)
      await operation.run(operator)
      return outcomeOf(operator.measured, operation.mayDisturb)
    }
    const cases = OPERATIONS.map(
      (operation): Case => ({
        part: 'clients',
        id: `G4 ${operation.id}`,
        title: operation.title,
        run: () => perform(operation),
      }),
    )
    if (!suite.mine(cases.map(keyOf))) return suite.run(cases)

    const programs = PROGRAMS.filter(isInstalled)
    await withLab(LAB, ['--members', '4', '--etcd', '3.4.23'], async lab => {
      testbed = testbedOf(lab)
      await setUp(testbed, programs)
      const [pki] = labPaths(LAB).leftBehind
      try {
        for (const program of programs)
          clients.push({ ...program, ...(await program.start(LAB, `${pki}/access/${program.user}`)) })
        await suite.run(cases)
      } finally {
        await Promise.all(clients.map(client => client.stop?.()))
      }
    })
  },
}
