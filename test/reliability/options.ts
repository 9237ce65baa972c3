import { usage } from '../../lib/errors/problem.ts'
import { FLAG, LIST, parseOptions, VALUE } from '../runner/command-line.ts'
import type { Options } from './case.ts'

/** What `npm run reliability -- --help` shows. */
export const HELP = `npm run reliability                          run all cases (takes hours), and update docs/reliability.md
npm run reliability -- --shard 1/4           run shard 1 of 4, and merge its results
npm run reliability -- --rest                run the cases that have not passed yet
npm run reliability -- --quick               run a sample without a lab, as \`npm test\` does
npm run reliability -- --only N2             run the cases with this word in their id or lane
npm run reliability -- --seed 42             repeat the random choices of an earlier run
KEEP_LAB=1 npm run reliability -- …          keep the labs for debugging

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
