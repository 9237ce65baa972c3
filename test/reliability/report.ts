import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { withMade } from '../docs/generated-section.ts'
import { ROOT } from '../lab/paths.ts'
import { textOf } from '../runner/bats.ts'
import { type CaseResult, type Results, read, written } from './results.ts'
import { tablesOf } from './tables.ts'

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

const RESULTS = `${ROOT}test/reliability/results.json`
const SCRATCH = `${ROOT}test/results`

/** The saved results, if there are any. */
export const loadResults = (): Results | undefined => {
  const text = textOf(RESULTS)
  return text ? read(text) : undefined
}

const PAGE = 'test/reliability/README.md'

/** The page that shows these results, with its new text. The path is relative to the repository. */
export const pageOf = (results: Results): [file: string, text: string] => [
  PAGE,
  withMade(textOf(ROOT + PAGE), BEGIN, tablesOf(results), `${PAGE} has lost its markers`),
]

/** A kill leaves the old file or the new file. */
const replace = (path: string, text: string): void => {
  const temporary = `${SCRATCH}/reliability.part`
  writeFileSync(temporary, text)
  renameSync(temporary, path)
}

/** Writes the JUnit report. Without --quick, also writes the results and the page. */
export const saveResults = (results: Results, quick: boolean): void => {
  mkdirSync(SCRATCH, { recursive: true })
  writeFileSync(`${SCRATCH}/reliability.xml`, junit(results.cases))
  if (quick) return
  // Keep local paths out of the results.
  const text = written(results).replaceAll(ROOT, '').replaceAll(`${tmpdir()}/`, '')
  replace(RESULTS, text)
  replace(ROOT + PAGE, pageOf(read(text))[1])
}
