import { usage } from '../../lib/errors/problem.ts'
import { FLAG, LIST, parseOptions, VALUE } from '../asked.ts'
import type { Options } from './case.ts'

/** What `npm run reliability -- --help` shows. */
export const HELP = `npm run reliability                          everything, some hours; results go to docs/reliability.md
npm run reliability -- --shard 1/4           a quarter of it; the results of all four add up
npm run reliability -- --rest                only what no run before has brought to a good end
npm run reliability -- --quick               a sample of what needs no lab, as \`npm test\` does it
npm run reliability -- --only N2             only what has this word in its id or lane; the rest of the page stays
npm run reliability -- --seed 42             the same choices again as in the run that printed this seed
KEEP_LAB=1 npm run reliability -- …          leaves the labs for a look around

The last line counts: acknowledged N, lost N, boundaries N of N converged (N not tried), nemeses N of N`

/** Parses the command line. The seed defaults to `random`. @throws Problem exit 2 */
export const optionsOf = (args: readonly string[], random: number): Options | 'help' => {
  const given = parseOptions('reliability', args, {
    quick: FLAG,
    rest: FLAG,
    only: LIST,
    seed: VALUE,
    shard: VALUE,
  })
  if (given === 'help') return given
  const { quick = false, rest = false, only = [], seed = String(random), shard = '1/1' } = given
  if (!/^\d{1,15}$/.test(seed)) throw usage(`--seed takes a whole number, not ${seed}`)
  const [, i = 0, n = 0] = (/^(\d{1,4})\/(\d{1,4})$/.exec(shard) ?? []).map(Number)
  if (i < 1 || i > n) throw usage(`--shard takes a value such as 1/4, not ${shard}`)
  return { quick, rest, only, seed: Number(seed), shard: { i, n } }
}
