import type { Lane, Suite } from '../case.ts'
import { withLab } from '../lab.ts'
import { boundaryCases, boundaryKeys } from './kill-at-boundary.ts'
import { insideCases, insideKeys } from './kill-at-random.ts'
import { referenceOf, type Scenario } from './reference-run.ts'
import { SCENARIOS, type ScenarioGroup } from './scenarios.ts'

const isMine = (suite: Suite, scenario: Scenario) =>
  suite.mine([...boundaryKeys(scenario), ...insideKeys(scenario)])

/** Runs all kills for a group of scenarios. */
const runOn = async (suite: Suite, { name, flags, make, scenarios }: ScenarioGroup): Promise<void> => {
  const mine = scenarios.filter(scenario => isMine(suite, scenario))
  if (!mine.length) return
  await withLab(`rel-kill-${name}`, flags, async lab => {
    await make(lab)
    for (const scenario of mine) {
      const reference = await referenceOf(lab, scenario)
      await suite.run(insideCases(reference, suite))
      await suite.run(boundaryCases(reference, suite))
    }
  })
}

/** A lane for each lab that is needed. */
export const boundaryLanes: Lane[] = SCENARIOS.map(group => ({
  name: `boundaries ${group.name}`,
  quick: false,
  run: suite => runOn(suite, group),
}))
