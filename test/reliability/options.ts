import { usage } from '../../lib/errors/problem.ts'
import { FLAG, LIST, parseOptions, VALUE } from '../runner/command-line.ts'
import type { Options } from './case.ts'
import type { Results } from './results.ts'

/** What `npm run reliability -- --help` shows. */
export const HELP = `npm run reliability                       delete the results, and run all cases (about five hours)
npm run reliability -- --resume           run the cases that have not passed yet
npm run reliability -- --only N2          repeat the cases with this word in their id or lane
npm run reliability -- --all-boundaries   kill at every boundary on lab hosts too (about a day)
npm run reliability -- --quick            run a sample without a lab, and save nothing
npm run reliability -- --seed 42          repeat the random choices of an earlier run
KEEP_LAB=1 npm run reliability -- …       keep the labs for debugging

Each result goes to test/reliability/results.json and test/reliability/README.md immediately.`

/** The options, and the saved results that --resume and --only continue. @throws Problem exit 2 */
export const optionsOf = (
  args: readonly string[],
  random: number,
  load: () => Results | undefined,
): { options: Options; saved?: Results } | 'help' => {
  const given = parseOptions('reliability', args, {
    quick: FLAG,
    resume: FLAG,
    'all-boundaries': FLAG,
    only: LIST,
    seed: VALUE,
  })
  if (given === 'help') return given
  const { quick = false, resume = false, only = [] } = given
  const saved = !quick && (resume || only.length) ? load() : undefined
  const {
    seed = String(saved?.seed ?? random),
    'all-boundaries': allBoundaries = saved?.allBoundaries ?? false,
  } = given
  const next = 'npm run reliability -- --help'
  if (!/^\d{1,15}$/.test(seed)) throw usage(`--seed takes a whole number, not ${seed}`)
  if (resume && !saved) throw usage('There is no run to resume', { next })
  if (saved && saved.allBoundaries !== allBoundaries)
    throw usage('--all-boundaries cannot continue a run that started without it', { next })
  return { options: { quick, resume, allBoundaries, only, seed: Number(seed) }, saved }
}
