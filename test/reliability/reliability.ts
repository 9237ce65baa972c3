import { availableParallelism } from 'node:os'
import { chalk } from 'zx'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { limiter } from '../../lib/util/functions.ts'
import { asked } from '../runner/command-line.ts'
import { useCleanEnvironment } from '../runner/environment.ts'
import { commitTried, whenEnded } from '../runner/tested-commit.ts'
import { PROGRAMS } from './clients/programs.ts'
import { takeDown } from './lab.ts'
import { stages } from './lanes.ts'
import { HELP, optionsOf } from './options.ts'
import { loadResults, saveResults } from './report.ts'
import { type CaseResult, failuresOf, keyOf, lastLine, totalOf } from './results.ts'
import { planOf, type Round, runLane } from './suite.ts'

// `npm run reliability`: crashes, cuts, faults and bad input on labs of real hosts, under load.

useCleanEnvironment()
const { options, saved } = asked(HELP, () =>
  optionsOf(wordsAfter(import.meta.url), Math.floor(Math.random() * 1_000_000), loadResults),
)
const started = performance.now()
const chosen = stages.map(lanes => lanes.filter(({ quick }) => quick || !options.quick))
const kept = await planOf(chosen.flat(), options, saved?.cases ?? [])
const { seed, allBoundaries } = saved ?? options
const save = () => saveResults({ seed, allBoundaries, cases: [...kept.values()] }, options.quick)

const results: CaseResult[] = []
const onResult: Round['onResult'] = result => {
  const { title, outcome, tried } = result
  results.push(result)
  save()
  console.log(
    `${outcome.ok ? chalk.green('✓') : chalk.red('✗')} ${keyOf(result)}: ${title}   ${tried.seconds} s`,
  )
  if (outcome.note) console.log(outcome.note.replace(/^/gm, '    '))
}
const round: Round = { options, commit: await commitTried(), kept, onResult }

const before = totalOf([...kept.values()])
console.log(
  `${chalk.bold('Reliability')} · ${before.of} cases, ${before.ok} passed before · seed ${options.seed}`,
)
for (const { name, missing } of options.quick ? [] : PROGRAMS) {
  const advice = missing?.()
  if (advice) console.log(`${chalk.yellow('!')} The real clients will run without ${name}: ${advice}`)
}

save()
whenEnded(() => {
  round.isInterrupted = true
  return takeDown()
})
const turn = limiter(Math.floor(availableParallelism() / 2) + 1)
for (const lanes of chosen) await Promise.all(lanes.map(lane => turn(() => runLane(lane, round))))

const cases = [...kept.values()]
const { tried, ok, of } = totalOf(cases)
console.log(
  `\n${tried} of ${of} cases were run, and ${ok} passed. This run took ${Math.round((performance.now() - started) / 1000)} s.`,
)
for (const failed of failuresOf(cases)) console.log(`${chalk.red('✗')} ${keyOf(failed)}`)
if (ok < of)
  console.log(`next: npm run reliability -- ${options.quick ? `--quick --seed ${seed}` : '--resume'}`)
console.log(lastLine(cases))
// With --only, the exit code is about the selected cases.
process.exitCode = (options.only.length ? results.length && !failuresOf(results).length : ok === of) ? 0 : 1
