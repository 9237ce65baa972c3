import { wordsAfter } from '../../../../lib/cli/argv.ts'
import { usage } from '../../../../lib/errors/problem.ts'
import { asked, FLAG, parseOptions, VALUE } from '../../../runner/command-line.ts'
import { useCleanEnvironment } from '../../../runner/environment.ts'
import { whenEnded } from '../../../runner/tested-commit.ts'
import { labOf, type TestLab, takeDown, withLab } from '../../lab.ts'
import { testbedOf } from '../../testbed.ts'
import { isSetUp, labFlags, setUp } from './cluster.ts'
import { planOf, sizeOf } from './plan.ts'
import { runSeed, type SeedResult } from './seed.ts'

const HELP = `Combines accidents on lab hosts, and follows the advice of status. It saves no results.

  npm run reliability:seeds -- --seeds 1-20,42

--seeds LIST       run these seeds; every fifth seed has five members
--members N        run only the seeds with 3 or with 5 members
--jobs N           use this many labs at the same time (default: 1)
--name NAME        start the names of the labs with this word (default: seeds)
--timeout SECONDS  kill a runbook after this time, and fail its seed (default: 150)
--verbose          print each step immediately
KEEP_LAB=1         keep the labs, and use the labs that an earlier run has kept`

const numberOf = (text: string): number => {
  if (!/^\d+$/.test(text)) throw usage(`${text} is not a whole number`)
  return Number(text)
}

const seedsIn = (list: string): number[] =>
  list.split(',').flatMap(range => {
    const [first = 0, last = first] = range.split('-').map(numberOf)
    return Array.from({ length: last - first + 1 }, (_, at) => first + at)
  })

useCleanEnvironment()
const options = asked(HELP, () => {
  const known = { seeds: VALUE, members: VALUE, jobs: VALUE, name: VALUE, timeout: VALUE, verbose: FLAG }
  const given = parseOptions('reliability:seeds', wordsAfter(import.meta.url), known)
  if (given === 'help' || !given.seeds) return 'help'
  const { members, name = 'seeds', jobs = '1', timeout = '150', verbose } = given
  const seeds = seedsIn(given.seeds).filter(seed => !members || sizeOf(seed) === numberOf(members))
  if (!seeds.length) throw usage('These options select no seed')
  return { seeds, name, verbose, jobs: numberOf(jobs), timeoutMs: numberOf(timeout) * 1000 }
})

const results = new Map<number, SeedResult>()
let isInterrupted = false
whenEnded(() => {
  isInterrupted = true
  return takeDown()
})

const runQueue = async (lab: TestLab, queue: number[]) => {
  if (!isSetUp(lab)) await setUp(lab)
  while (queue.length) {
    const seed = queue.shift()!
    const started = Date.now()
    const result = await runSeed(seed, testbedOf(lab), {
      timeoutMs: options.timeoutMs,
      ...(options.verbose && { onLog: console.log }),
    })
    if (isInterrupted) return
    results.set(seed, result)
    const seconds = Math.round((Date.now() - started) / 1000)
    const title = `seed ${seed} · ${sizeOf(seed)} members · ${seconds} s · ${planOf(seed).accidents.join(', ')}`
    console.log(`${result.ok ? '✓' : '✗'} ${title} · ${result.summary}`)
    if (!result.ok && !options.verbose) console.log(result.transcript)
  }
}

for (const size of [3, 5]) {
  const queue = options.seeds.filter(seed => sizeOf(seed) === size)
  const runJob = (job: number) => {
    const lab = labOf(`${options.name}-${size}-${job}`)
    const run = () => runQueue(lab, queue)
    const running = process.env['KEEP_LAB'] && isSetUp(lab) ? run() : withLab(lab.name, labFlags(size), run)
    return running.catch(error => console.log(`The lab ${lab.name} failed: ${error.message}`))
  }
  await Promise.all(queue.slice(0, options.jobs).map((_, at) => runJob(at + 1)))
}

const seedsWith = (fits: (result: SeedResult) => boolean) => [...results.values()].filter(fits).length
const failed = options.seeds.filter(seed => !results.get(seed)?.ok)
console.log(`
Seeds with a choice: ${seedsWith(({ choices }) => choices > 0)}
Seeds that lost keys after a run named the loss: ${seedsWith(({ losses }) => losses.has('named'))}
Seeds that lost keys after only "cannot be compared": ${seedsWith(({ losses }) => losses.has('not compared'))}`)
if (failed.length) console.log(`next: npm run reliability:seeds -- --seeds ${failed}`)
console.log(`${options.seeds.length - failed.length} passed, ${failed.length} failed`)
process.exitCode = failed.length ? 1 : 0
