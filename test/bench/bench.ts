import { availableParallelism } from 'node:os'
import { $, chalk } from 'zx'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { takeDown } from '../reliability/lab.ts'
import { asked } from '../runner/command-line.ts'
import { useCleanEnvironment } from '../runner/environment.ts'
import { commitTried, version, whenEnded } from '../runner/tested-commit.ts'
import { closeMasters } from './control-masters.ts'
import { ensureController } from './debian.ts'
import { HELP, optionsOf, type PartName } from './options.ts'
import { delivery } from './parts/delivery.ts'
import { diagnosis } from './parts/diagnosis.ts'
import { fresh } from './parts/fresh.ts'
import { large } from './parts/large.ts'
import { manyKeys } from './parts/many-keys.ts'
import { noop } from './parts/noop.ts'
import { rolls } from './parts/rolls.ts'
import { rtt } from './parts/rtt.ts'
import { scale } from './parts/scale.ts'
import { scheduled } from './parts/scheduled.ts'
import { size } from './parts/size.ts'
import { startup } from './parts/startup.ts'
import { loadResults, saveResults } from './report.ts'
import { merged, type PartResult, type Results } from './results.ts'
import type { Part } from './rounds.ts'
import { aimOf, MEASUREMENTS, TARGETS, verdict } from './targets.ts'

// `npm run bench` compares the runbooks with Ansible and plain sh.

const MEASURES: Record<PartName, Part> = {
  startup,
  noop,
  fresh,
  rolls,
  rtt,
  scale,
  size,
  delivery,
  large,
  scheduled,
  diagnosis,
  keys: manyKeys,
}

const seconds = (started: number): number => Math.round((performance.now() - started) / 1000)

const say = (line: string) => console.log(`  ${line}`.trimEnd())
const tell = (name: string, ms: number, details = '') =>
  say(`${name.padEnd(34)} ${Math.round(ms).toString().padStart(7)} ms  ${details}`)

useCleanEnvironment()
const { quick, sizes, parts } = asked(HELP, () => optionsOf(wordsAfter(import.meta.url)))
$.quiet = true
await ensureController(['time'], say)
const started = performance.now()
const commit = await commitTried()
let results: Results = loadResults()
let failures = 0
let ended = false

const cleanUp = async () => {
  closeMasters()
  await takeDown()
}
whenEnded(() => {
  ended = true
  return cleanUp()
})

for (const part of parts) {
  const begun = performance.now()
  console.log(chalk.bold(part))
  const save = (result: PartResult) => {
    const cores = availableParallelism()
    const at = new Date().toISOString()
    results = merged(results, part, result, { at, version, commit, quick, cores, seconds: seconds(begun) })
    saveResults(results)
  }
  try {
    save(await MEASURES[part]({ quick, sizes, save, tell, say }))
  } catch (error) {
    // Ctrl-C also stopped the measured command. The process exits after the labs are removed.
    if (ended) await new Promise(() => {})
    failures++
    console.log(
      `${chalk.red('✗')} ${part}: ${error instanceof Error ? (error.stack ?? error.message) : error}`,
    )
  }
}
await cleanUp()

console.log('')
for (const target of [...TARGETS, ...MEASUREMENTS]) {
  const value = results.ratios[target.ratio]
  if (value === undefined) continue
  const met = verdict(target, value, [chalk.green, chalk.red])
  console.log(
    `${target.ratio.padEnd(23)} ${String(value).padStart(7)}  ${aimOf(target).padEnd(9)} ${met}  ${target.means}`,
  )
}
console.log(`${seconds(started)} s · test/bench/results.json · test/bench/README.md`)
process.exitCode = failures ? 1 : 0
