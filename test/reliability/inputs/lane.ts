import { availableParallelism } from 'node:os'
import { limiter } from '../../../lib/util/functions.ts'
import { sample } from '../../simulation/random.ts'
import type { Lane } from '../case.ts'
import { keyOf } from '../results.ts'
import { caseOf } from './entry.ts'
import { inventoryCases } from './fuzz.ts'
import { tryLocal } from './local.ts'
import { stringCases } from './strings.ts'
import { entries } from './table.ts'

/** How many runs of runbooks the quick run makes here. */
const QUICK = 24

/** The cases without hosts. They run in parallel, because most of their time is startup. */
const here: Lane = {
  name: 'inputs',
  quick: true,
  run: async suite => {
    const ours = entries.filter(entry => entry.kind !== 'hosts')
    const all = suite.quick ? sample(ours, QUICK, suite.seed) : ours
    const turn = limiter(availableParallelism() + 1)
    const begun = new Map(
      all
        .filter(({ id }) => suite.mine([keyOf({ part: 'inputs', id })]))
        .map(entry => [entry, turn(() => tryLocal(entry))]),
    )
    // An early failure is reported when its case runs.
    for (const trial of begun.values()) trial.catch(() => undefined)
    await suite.run(all.map(entry => caseOf(entry, () => begun.get(entry)!)))
  },
}

/** Random inventories and strings. */
const fuzz: Lane = {
  name: 'inputs fuzz',
  quick: true,
  run: suite => suite.run([...inventoryCases(suite), ...stringCases(suite)]),
}

export const inputLanes: Lane[] = [here, fuzz]
