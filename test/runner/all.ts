import { mkdirSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { $, chalk, which } from 'zx'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { usage } from '../../lib/errors/problem.ts'
import { limiter } from '../../lib/util/functions.ts'
import { image } from '../lab/image.ts'
import { ROOT } from '../lab/paths.ts'
import { release } from '../lab/releases.ts'
import { complain } from '../lab/tell.ts'
import { hashOf } from '../simulation/random.ts'
import { endToEndTests, fromJunit, type Result, runEndToEnd, textOf } from './bats.ts'
import { asked } from './command-line.ts'
import { useCleanEnvironment } from './environment.ts'
import { skipLines } from './failures.ts'
import { cleanUpOnSignal } from './interrupt.ts'
import { resumable } from './resume.ts'
import { HELP, partOf } from './selection.ts'
import { codeTried, commitTried } from './tested-commit.ts'
import { runUnitTests } from './unit-tests.ts'

// `npm test`: types, lint, unit tests and end-to-end tests. The last line has the totals.

useCleanEnvironment()
cleanUpOnSignal()
const results = `${ROOT}test/results`
const tests = endToEndTests()
const files = [...new Set(tests.map(({ file }) => file))]
const part = asked(HELP, () => partOf(wordsAfter(import.meta.url), files))
/** All end-to-end files, without their thorough tests. */
const isAll = part === 'all' || part === 'e2e'
const began = performance.now()
const commit = await commitTried()
const cores = availableParallelism()
const all: Result[] = []

$.verbose = false
$.nothrow = true
$.cwd = ROOT

const whyNoLab = (await $({ quiet: true })`sh test/lab/why-no-lab.sh`).stdout.trim()
const usesLabs = !whyNoLab && part !== 'unit' && part !== 'reliability'
/** The reason for each test that does not start. */
const skipped: string[] = []
if (whyNoLab && !['all', 'unit'].includes(part))
  process.exit(complain(usage(`These tests need a lab, but ${whyNoLab}.`, { next: 'npm test' })))
if (whyNoLab && part === 'all') {
  console.log(`The end-to-end tests are skipped: ${whyNoLab}.`)
  skipped.push(...tests.filter(test => !test.thorough).map(() => `needs a lab, but ${whyNoLab}`))
}

const clock = () => {
  const seconds = Math.round((performance.now() - began) / 1000)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`.padStart(5)
}

/** Prints the start and the result of a part. `again` is the command that repeats it. */
const told = async (name: string, again: string, run: () => Promise<Result>): Promise<void> => {
  console.log(chalk.dim(`${clock()}   ${name} …`))
  const result = await run()
  all.push(result)
  const mark = result.failed ? chalk.red('✗') : chalk.green('✓')
  const counts = `${result.passed} passed${result.failed ? `, ${result.failed} failed` : ''}`
  console.log(`${clock()} ${mark} ${name.padEnd(42)}${counts}`)
  for (const note of result.notes) console.log(`        ${note}`)
  if (result.failed)
    console.log(`${result.output.trim().replace(/^/gm, '        ')}\n        again: ${result.again ?? again}`)
}

/** A program that passes or fails as a whole. */
const check = (name: string, ...command: string[]) =>
  told(name, command.join(' '), async () => {
    const { exitCode, stdout, stderr } = await $`${command}`
    const failed = exitCode === 0 ? 0 : 1
    const output = `${stdout}${stderr}`.trim().split('\n').slice(0, 18).join('\n')
    return { passed: 1 - failed, failed, output, notes: [], tests: [] }
  })

const lint = async () => {
  if (await which('shellcheck', { nothrow: true })) return check('lint', 'npm', 'run', '--silent', 'lint')
  skipped.push('needs shellcheck')
  await check('lint, without shell scripts', 'npx', 'biome', 'check', '.')
}

const unit = () =>
  told('unit tests', 'npm test -- unit', () =>
    runUnitTests({
      reports: results,
      maySkip: Boolean(whyNoLab),
      skipsSlow: part === 'all',
    }),
  )

/** Builds the host images, unless they are cached. */
const furnished = () => Promise.all([release(), release('3.4.23'), image('bookworm')])

/** A sample of the reliability cases that need no lab. The seed depends on the code. */
const reliability = () =>
  told('reliability, a sample', 'npm test -- reliability', async () => {
    const seed = hashOf(await codeTried())
    const { exitCode, stdout, stderr } =
      await $`bin/zx test/reliability/reliability.ts --quick --seed ${seed}`
    const cases = stdout.split(/^(?=\S*[✓✗])/m).filter(block => /^\S*✗/.test(block))
    const output = `${cases[0] ?? stdout.slice(-1000)}${stderr.slice(-500)}`
    return fromJunit(textOf(`${results}/reliability.xml`), exitCode, output)
  })

const exitWith = (error: unknown) => process.exit(complain(error))
const version = usesLabs ? (await release().catch(exitWith)).version : ''
const resume = part === 'bats' && (await resumable(version).catch(exitWith))
/** A line for each file with skipped tests. */
const skipsOfFiles: string[] = []

/** Runs an end-to-end file. Its thorough tests run only if the command line asks for them. */
const endToEnd = (file: string, variables = {}) =>
  told(`e2e/${file}`, `npm test -- e2e/${file}`, async () => {
    const run = () => runEndToEnd(file, variables, isAll ? ['--filter-tags', '!thorough'] : [])
    const result = await (resume ? resume(file, run) : run())
    skipsOfFiles.push(...skipLines(result.skipped ?? []).map(line => `${file}: ${line}`))
    return result
  })

/** Other labs would starve its members, and it would report that. */
const NEEDS_IDLE_MACHINE = 'diagnose.bats'

/** Each file reuses the previous file's cluster (`cluster_up` in lab.bash). */
const ONE_CLUSTER = ['chain.bats', 'serving.bats', 'status.bats', 'kubernetes.bats']
const inOneCluster = async () => {
  for (const file of ONE_CLUSTER)
    await endToEnd(file, { SHARED_LAB: 'e2e-cluster', ...(file !== ONE_CLUSTER.at(-1) && { KEEP_LAB: '1' }) })
}

// Parts can run in parallel.
if (part === 'all') rmSync(results, { recursive: true, force: true })
mkdirSync(results, { recursive: true })
const checks = part === 'all' ? [check('types', 'npm', 'run', '--silent', 'types'), lint()] : []
if (usesLabs) console.log(`The labs run etcd ${version}, unless a test needs a specific version.`)
// The labs often wait, and the unit tests use that time.
const unitTests = ['all', 'unit'].includes(part) ? unit() : undefined
if (usesLabs && (part === 'all' || part === 'bats')) await furnished()
// Node needs a tenth of a second to load these CAs at each start. All downloads of these tests are cached by now.
if (part === 'all') delete process.env['NODE_EXTRA_CA_CERTS']
const onLabs = files
  .filter(file =>
    isAll
      ? tests.some(test => test.file === file && !test.thorough) && !ONE_CLUSTER.includes(file)
      : (part === 'bats' && file !== NEEDS_IDLE_MACHINE) || part === `e2e/${file}`,
  )
  // The longest file starts first, so that no core waits for it at the end.
  .sort((a, b) => Number(b === 'life-cycle.bats') - Number(a === 'life-cycle.bats'))
  .map(file => () => endToEnd(file))
if (isAll) onLabs.unshift(inOneCluster)
if (part === 'reliability') onLabs.push(reliability)
// More parallel labs only slow each other down. The unit tests take the place of one.
const turn = limiter(Math.floor(cores / 2) + (part === 'bats' ? 2 : 1))
await Promise.all([...checks, unitTests, ...(whyNoLab ? [] : onLabs.map(turn))])
if (part === 'bats') await endToEnd(NEEDS_IDLE_MACHINE)

const slowest = all
  .flatMap(result => result.tests)
  .sort((a, b) => b.seconds - a.seconds)
  .slice(0, 5)
if (slowest.length) console.log('\nThe slowest')
for (const { seconds, file, name } of slowest)
  console.log(`${`${Math.round(seconds)} s`.padStart(7)}  ${file}: ${name}`)
const sum = (of: 'passed' | 'failed') => all.reduce((total, result) => total + result[of], 0)
console.log(`\n${clock().trim()} in all`)
const skips = resume ? skipsOfFiles.sort() : skipLines([...all.flatMap(one => one.skipped ?? []), ...skipped])
for (const line of skips) console.log(line)
if (resume) console.log(`All ${all.length} bats files, on commit ${commit}:`)
console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
process.exitCode = sum('failed') || !all.length ? 1 : 0
