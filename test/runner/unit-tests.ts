import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { availableParallelism, homedir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { $ } from 'zx'
import { commandLine } from '../../lib/util/quote.ts'
import { ROOT } from '../lab/paths.ts'
import { IS_SLOW } from '../simulation/slow.ts'
import { fromJunit, type Result, textOf } from './bats.ts'
import { failedFiles, skipsIn, unitFailures } from './failures.ts'

/** bootstrap.sh does not install these programs, because their packages start a service. */
const OPTIONAL = ['needs haproxy', 'needs promtool']

/** Every core is busy, and few functions are hot. So V8 collects garbage less often, and optimizes less. */
const V8_FLAGS = ['--max-semi-space-size=32', '--single-threaded-gc', '--no-turbo-inlining']

/** The start of the command that runs unit.ts. */
export const NODE = [process.execPath, ...V8_FLAGS]

const testFiles = (path: string): string[] =>
  (statSync(path).isFile() ? [''] : readdirSync(path, { recursive: true }))
    .map(name => relative(ROOT, resolve(path, String(name))))
    .filter(file => file.endsWith('.test.ts'))
    .sort()

/** Runs the unit tests in these files and folders. Unless `maySkip`, a test that lacks root or a program fails. `reports` is a folder for JUnit files. */
export const runUnitTests = async ({
  paths = [`${ROOT}test/unit`],
  maySkip = false,
  reports = '',
  skipsSlow = false,
  killAt = process.env['KILL_AT'],
} = {}): Promise<Result> => {
  const files = paths.flatMap(testFiles)
  const timeoutSeconds = killAt === 'all' ? 10_800 : 1200
  const folder = mkdtempSync(join(homedir(), 'unit-'))
  // Node needs a tenth of a second to load extra CAs at each start, and no unit test uses the network.
  const env = {
    ...process.env,
    NODE_EXTRA_CA_CERTS: undefined,
    UNIT_CLAIMS: folder,
    KILL_AT: killAt,
    SKIP_SLOW: skipsSlow ? '1' : undefined,
  }
  const run = $({ cwd: ROOT, nothrow: true, quiet: true, env })
  // One more process than cores, because many tests wait for a shell. Each process takes seconds to load the code.
  const processes = Math.min(availableParallelism() + 1, 6, files.length)
  const ended = await Promise.all(
    Array.from({ length: processes }, async (_, index) => {
      const report = join(folder, `${index}.xml`)
      const { exitCode, stdout, stderr } =
        await run`timeout ${timeoutSeconds} ${NODE} --test-reporter=junit --test-reporter-destination=${report} --test-reporter=tap --test-reporter-destination=stdout test/runner/unit.ts ${files}`
      const failures = unitFailures(stdout, exitCode === 124 ? timeoutSeconds : undefined)
      if (exitCode !== 0 && !failures.length) failures.push(`Exit code ${exitCode}: ${stderr.slice(-1000)}`)
      const xml = textOf(report)
      if (reports) writeFileSync(`${reports}/unit-${index + 1}.xml`, xml)
      return { xml, failures, stdout }
    }),
  )
  rmSync(folder, { recursive: true })

  const skipped = ended.flatMap(({ stdout }) => skipsIn(stdout))
  const forbidden = [...new Set(skipped)].filter(
    reason => !maySkip && ![IS_SLOW, ...OPTIONAL].includes(reason),
  )
  const failures = [
    ...ended.flatMap(({ failures }) => failures),
    ...forbidden.map(reason => `npm test must not skip a test that ${reason}. See test/lab/bootstrap.sh.`),
  ]
  const result = fromJunit(
    ended.map(({ xml }) => xml).join(''),
    failures.length,
    failures.slice(0, 20).join('\n'),
  )
  const failed = ended.flatMap(({ stdout }) => failedFiles(stdout)).sort()
  // An uncaught error or a timeout belongs to no file.
  const repeated = failed.length ? failed : paths.map(path => relative(ROOT, path))
  const again = `${killAt === 'all' ? 'KILL_AT=all ' : ''}npm run test:unit -- ${commandLine(repeated)}`
  return { ...result, again, skipped }
}
