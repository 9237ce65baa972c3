import type { Lane, Suite } from '../case.ts'
import { withLab } from '../lab.ts'
import { boundaryCases, boundaryKeys } from './kill-at-boundary.ts'
import { insideCases, insideKeys } from './kill-at-random.ts'
import { type Row, referenceOf } from './reference-run.ts'
import { GROUNDS, type Ground } from './scenarios.ts'

const isMine = (suite: Suite, row: Row) => suite.mine([...boundaryKeys(row), ...insideKeys(row)])

/** Kills runs of a ground's rows everywhere. */
const runOn = async (suite: Suite, { name, flags, make, rows }: Ground): Promise<void> => {
  const mine = rows.filter(row => isMine(suite, row))
  if (!mine.length) return
  await withLab(`rel-kill-${name}`, flags, async lab => {
    await make(lab)
    for (const row of mine) {
      const reference = await referenceOf(lab, row)
      await suite.run(insideCases(reference, suite))
      await suite.run(boundaryCases(reference, suite))
    }
  })
}

/** A lane for each lab that is needed. */
export const boundaryLanes: Lane[] = GROUNDS.map(ground => ({
  name: `boundaries ${ground.name}`,
  quick: false,
  run: suite => runOn(suite, ground),
}))
