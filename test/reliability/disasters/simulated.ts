import { randomDisaster, recover, titleOf } from '../../simulation/disasters/disaster.ts'
import type { Case, Lane } from '../case.ts'

const GROUPS = [
  { id: 'one accident', accidents: 1, disasters: 50 },
  { id: 'two accidents', accidents: 2, disasters: 150 },
  { id: 'three accidents', accidents: 3, disasters: 100 },
]

/** Random disasters on simulated hosts. A failure prints a seed that makes its disaster the first of a run. */
export const simulatedDisasters: Lane = {
  name: 'simulated disasters',
  quick: false,
  run: suite =>
    suite.run(
      GROUPS.map(
        ({ id, accidents, disasters }): Case => ({
          part: 'simulated disasters',
          id,
          title: `Follow the advice after ${disasters} random disasters`,
          run: async () => {
            const counts: number[] = []
            const failures: string[] = []
            for (let seed = suite.seed; seed < suite.seed + disasters; seed++) {
              const disaster = randomDisaster(seed, accidents)
              await recover(disaster).then(
                commands => counts.push(commands.length),
                error => failures.push(`--seed ${seed}, ${titleOf(disaster)}: ${error.message}`),
              )
            }
            if (failures.length) throw new Error(`${failures.length} failed. ${failures.join('\n')}`)
            const mean = counts.reduce((sum, count) => sum + count) / disasters
            return {
              note: `all recovered, with ${mean.toFixed(1)} commands on average and ${Math.max(...counts)} at most`,
            }
          },
        }),
      ),
    ),
}
