import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { withMade } from '../docs/generated-section.ts'
import { markdownTable } from '../docs/markdown.ts'
import { ROOT } from '../lab/paths.ts'
import { textOf } from '../runner/bats.ts'
import { type Options, PARTS, type PartName } from './case.ts'
import { clientsTable } from './clients/table.ts'
import { type CaseResult, isSummed, lastLine, merged, read, rowsOf, totalOf, written } from './results.ts'

const escaped = (text: string): string =>
  text
    .replace(/[&<>"]/g, sign => `&#${sign.charCodeAt(0)};`)
    // Characters that XML cannot represent (XML 1.0, section 2.2).
    .replace(/[^\t\n\r\u0020-\ud7ff\ue000-\ufffd]/g, '\ufffd')

/** The cases that were tried, as a JUnit report with a test case each. Pure. */
export const junit = (cases: CaseResult[]): string => {
  const tests = cases.flatMap(({ part, id, title, outcome }) => {
    if (!outcome) return []
    const name = `name="${escaped(`${id}: ${title}`)}" classname="${escaped(part)}"`
    return outcome.ok
      ? [`  <testcase ${name}/>`]
      : [`  <testcase ${name}><failure>${escaped(outcome.note ?? '')}</failure></testcase>`]
  })
  return `<?xml version="1.0" encoding="UTF-8"?>\n<testsuite name="reliability">\n${tests.join('\n')}\n</testsuite>\n`
}

const BEGIN = '<!-- Made from test/reliability/results.json by `npm run reliability`. -->'

const count = (number: number): string => number.toLocaleString('en')

const gap = (ms: number): string => (ms ? `${count(ms)} ms` : '')

const summary = (cases: CaseResult[]): string =>
  markdownTable(
    ['scenario', 'cases', 'run', 'passed', 'acknowledged', 'lost', 'longest gap'],
    [...rowsOf(cases)].map(([group, cases]) => {
      const { tried, ok, of, seen } = totalOf(cases)
      return [
        group,
        count(of),
        count(tried),
        count(ok),
        count(seen.acknowledged),
        count(seen.lost),
        gap(seen.longestGapMs),
      ]
    }),
  )

const each = (cases: CaseResult[]): string =>
  markdownTable(
    ['id', 'case', 'longest gap', 'acknowledged', 'lost', 'exit', 'output', 'result'],
    cases.map(({ id, title, outcome }) => [
      id,
      title,
      gap(outcome?.seen?.longestGapMs ?? 0),
      outcome?.seen ? count(outcome.seen.acknowledged) : '',
      outcome?.seen ? count(outcome.seen.lost) : '',
      outcome?.exit?.toString() ?? '',
      outcome?.said ? `\`\` ${outcome.said} \`\`` : '',
      outcome ? (outcome.ok ? 'passed' : '**failed**') : 'not run',
    ]),
  )

const allOf = (values: (string | number | undefined)[]): string =>
  [...new Set(values.filter(value => value !== undefined && value !== ''))].join(', ')

/** Renders the result tables. */
const tablesOf = (cases: CaseResult[]): string => {
  const parts = (Object.keys(PARTS) as PartName[]).map(part => {
    const of = cases.filter(each => each.part === part)
    const table = part === 'clients' ? clientsTable : isSummed(part) ? summary : each
    return of.length ? `### ${PARTS[part]}\n\n${table(of)}\n` : ''
  })
  const days = cases.flatMap(({ tried }) => (tried ? [tried.at] : [])).sort()
  const { tried, ok, of } = totalOf(cases)
  return `${count(tried)} of ${count(of)} cases were run, and ${count(ok)} passed.

**${lastLine(cases)}**

\`\`\`
dates    ${allOf(days)}
commits  ${allOf(cases.map(({ tried }) => tried?.commit))}
seeds    ${allOf(cases.map(({ tried }) => tried?.seed))}
\`\`\`

${parts.filter(Boolean).join('\n')}`
}

/** Replaces the page's result tables. @throws Error if a marker is missing */
const withTables = (page: string, cases: CaseResult[]): string =>
  withMade(page, BEGIN, tablesOf(cases), 'docs/reliability.md has no markers for its tables')

const RESULTS = `${ROOT}test/reliability/results.json`
const PAGE = `${ROOT}docs/reliability.md`

/** The saved results. */
export const loadResults = (): CaseResult[] => {
  const text = textOf(RESULTS)
  return text ? read(text) : []
}

/**
 * Writes the JUnit report. Without --quick, also writes the results and the page. Called after each lane, so an
 * interrupted run keeps its results.
 */
export const saveResults = (
  { quick, shard, rest, only }: Options,
  before: CaseResult[],
  cases: CaseResult[],
): void => {
  mkdirSync(`${ROOT}test/results`, { recursive: true })
  writeFileSync(`${ROOT}test/results/reliability.xml`, junit(cases))
  if (quick) return
  const all = merged(before, cases, shard.n === 1 && !rest && !only.length)
  // Keep local paths out of the results.
  const text = written(all).replaceAll(ROOT, '')
  writeFileSync(RESULTS, text)
  writeFileSync(PAGE, withTables(readFileSync(PAGE, 'utf8'), read(text)))
}
