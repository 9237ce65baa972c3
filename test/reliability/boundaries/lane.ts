import { checkpoint, rollback } from '../../lab/checkpoint.ts'
import { existing } from '../../lab/state.ts'
import type { Lane, Suite } from '../case.ts'
import { withLab } from '../lab.ts'
import { keyOf } from '../results.ts'
import { type Testbed, testbedOf } from '../testbed.ts'
import { boundaryCases, referenceCase } from './kill-at-boundary.ts'
import { insideCases } from './kill-at-random.ts'
import { GROUPS, type ScenarioGroup } from './labs.ts'
import { type Reference, referenceOf } from './reference-run.ts'

/** Runs all kills for a group of scenarios. Each scenario starts from the same checkpoint. */
const runOn = async (suite: Suite, { name, flags, start, scenarios }: ScenarioGroup): Promise<void> => {
  let testbed: Testbed
  const rollBack = async () => {
    testbed.settings()
    await rollback(existing(testbed.lab.name))
    if (start) await testbed.leader()
  }
  const batches = scenarios.flatMap(scenario => {
    let recorded: Promise<Reference> | undefined
    const reference = () => (recorded ??= referenceOf(testbed, scenario, rollBack))
    return [
      () => [referenceCase(scenario, reference)],
      () => [...boundaryCases(scenario, reference, suite), ...insideCases(scenario, reference, suite)],
    ]
  })
  const runAll = async () => {
    for (const cases of batches) await suite.run(cases())
  }

  if (!suite.mine(batches.flatMap(cases => cases().map(keyOf)))) return runAll()
  await withLab(`rel-kill-${name}`, flags, async lab => {
    testbed = testbedOf(lab)
    await start?.(testbed)
    await checkpoint(existing(lab.name))
    await runAll()
  })
}

/** A lane for each lab that is needed. */
export const boundaryLanes: Lane[] = GROUPS.map(group => ({
  name: `boundaries ${group.name}`,
  quick: false,
  run: suite => runOn(suite, group),
}))
