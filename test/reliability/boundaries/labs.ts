import { setUpByHand } from '../clients/migration.ts'
import { mustRun } from '../run.ts'
import type { Testbed } from '../testbed.ts'
import { access, adoption, keys, maintenance, monitoring, move, reboot, removal } from './operations.ts'
import type { Scenario } from './reference-run.ts'
import { backup, chain, config, members, migration, restore, rotation, upgrade } from './scenarios.ts'

/** Scenarios that share a lab. */
export type ScenarioGroup = {
  name: string
  /** As `npm run lab -- up` takes them. */
  flags: string[]
  /** Starts a cluster on the empty lab. */
  start?: (testbed: Testbed) => Promise<unknown>
  scenarios: Scenario[]
}

const managed = ({ lab }: Testbed) => mustRun(lab, 'all')

/** A plain http cluster with a load balancer and certificates. */
const plain = async ({ lab }: Testbed) => {
  for (const book of ['01-install', '02-unit', '03-datadir', '05-pki']) await mustRun(lab, book)
  await mustRun(lab, '04-cluster', ['--yes', '--plaintext'])
  await mustRun(lab, '07-haproxy')
}

/** The fourth host stays empty. */
const unmanaged = (testbed: Testbed) => {
  testbed.inventory(text => text.replace(/^ +etcd4: .*\n/m, ''))
  return setUpByHand({ ...testbed, members: testbed.members.slice(0, 3) })
}

/** Add a scenario here for each new runbook that changes hosts. The longest groups come first. */
export const GROUPS: ScenarioGroup[] = [
  { name: 'data', flags: [], start: managed, scenarios: [config, backup, restore, keys, maintenance] },
  { name: 'hosts', flags: [], start: managed, scenarios: [rotation, access, monitoring, reboot, removal] },
  { name: 'new', flags: [], scenarios: [chain] },
  {
    name: 'unmanaged',
    flags: ['--members', '4', '--lbs', '0'],
    start: unmanaged,
    scenarios: [adoption, move],
  },
  { name: 'four', flags: ['--members', '4'], start: managed, scenarios: [members] },
  { name: 'plain', flags: [], start: plain, scenarios: [migration] },
  { name: 'old', flags: ['--etcd', '3.4.23'], start: managed, scenarios: [upgrade] },
]
