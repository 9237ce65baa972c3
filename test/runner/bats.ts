import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { $ } from 'zx'
import { ROOT } from '../lab/paths.ts'
import { batsFailure, skipsIn } from './failures.ts'
import { readJunit, type Tested } from './junit.ts'

/** The result of a group of tests. `output` is empty if all passed. `notes` come from passing tests. */
export type Result = {
  passed: number
  failed: number
  output: string
  /** The command that repeats only the failed tests. */
  again?: string
  notes: string[]
  /** The reason of each skipped test. */
  skipped?: string[]
  tests: Tested[]
}

const count = (xml: string, pattern: RegExp) => (xml.match(pattern) ?? []).length

/** Reads a JUnit file. A missing or empty report is a failure. */
export const fromJunit = (xml: string, exitCode: number | null, output: string): Result => {
  const tests = count(xml, /<testcase\b/g)
  const failed = count(xml, /<(failure|error)\b/g) || (exitCode === 0 && tests > 0 ? 0 : 1)
  return {
    passed: Math.max(0, tests - failed - count(xml, /<skipped\b/g)),
    failed,
    output: failed ? output : '',
    notes: [],
    tests: readJunit(xml),
  }
}

/** A file's text. Empty if the file is missing. */
export const textOf = (file: string): string => {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}

/** An end-to-end test. `npm test` skips thorough tests. */
export type EndToEnd = { file: string; name: string; thorough: boolean }

/** The tests of a bats file; `# bats test_tags=thorough` above one, or `file_tags` for all of them. Pure. */
export const testsIn = (file: string, text: string): EndToEnd[] => {
  const all = /^# bats file_tags=thorough$/m.test(text)
  return [...text.matchAll(/^(# bats test_tags=thorough\n)?@test (['"])(.*)\2 \{$/gm)].map(
    ([, tag, , name]) => ({ file, name: name!, thorough: all || tag !== undefined }),
  )
}

/** Every test in test/e2e, by file. */
export const endToEndTests = (): EndToEnd[] =>
  readdirSync(`${ROOT}test/e2e`)
    .filter(file => file.endsWith('.bats'))
    .sort()
    .flatMap(file => testsIn(file, readFileSync(`${ROOT}test/e2e/${file}`, 'utf8')))

/** Runs a bats file with extra variables and flags. Writes the JUnit report to `report`, and the output next to it. */
export const runBats = async (
  file: string,
  report: string,
  variables: Record<string, string> = {},
  flags: string[] = [],
): Promise<Result> => {
  const directory = report.replace(/\.xml$/, '')
  rmSync(report, { force: true })
  mkdirSync(directory, { recursive: true })
  const { exitCode, stdout, stderr } = await $({
    env: { ...process.env, ...variables },
    nothrow: true,
    quiet: true,
  })`node_modules/bats/bin/bats --timing --print-output-on-failure --report-formatter junit --output ${directory} ${flags} ${file}`
  try {
    renameSync(`${directory}/report.xml`, report)
  } catch {}
  rmSync(directory, { recursive: true, force: true })
  writeFileSync(`${directory}.log`, `${stdout}${stderr}`)
  const result = fromJunit(textOf(report), exitCode, batsFailure(`${stdout}${stderr}`))
  return { ...result, skipped: skipsIn(stdout), notes: exitCode === 0 ? (stdout.match(/^# .*/gm) ?? []) : [] }
}

/** Runs a file of test/e2e; its report is in test/results. */
export const runEndToEnd = (
  file: string,
  variables?: Record<string, string>,
  flags?: string[],
): Promise<Result> =>
  runBats(`test/e2e/${file}`, `${ROOT}test/results/${basename(file, '.bats')}.xml`, variables, flags)
