import { readdirSync, readFileSync } from 'node:fs'
import { ROOT } from '../lab/paths.ts'
import { type EndToEnd, endToEndTests } from '../runner/bats.ts'
import { withMade } from './generated-section.ts'
import { markdownTable } from './markdown.ts'
import { GUIDES, idsOf, ROWS, type Row } from './scenarios.ts'

/** The end-to-end tests whose names start with the row's id. */
const proofsOf = ({ id }: Row, tests: readonly EndToEnd[]): EndToEnd[] =>
  tests.filter(({ name }) => idsOf(name).includes(id))

/** Renders the tables of test/e2e/README.md. `pages` are the runbooks that can be linked. */
const scenarioTables = (tests: readonly EndToEnd[], pages: readonly string[]): string => {
  const where = (row: Row) =>
    row.where
      .split(', ')
      .map(name => (pages.includes(name) ? `[${name}](../../docs/runbooks/${name}.md)` : name))
      .join(', ')
  const proof = (row: Row) =>
    row.suite
      ? `[reliability suite](../reliability/README.md): ${row.suite}`
      : [...new Set(proofsOf(row, tests).map(({ file }) => `[${file}](${file})`))].join(', ')
  const sections = Object.entries(GUIDES).map(([letter, title]) => {
    const rows = ROWS.filter(({ id }) => id.startsWith(letter))
    const cells = rows.map(row => [row.id, row.text, where(row), proof(row)])
    return `## ${letter}. ${title}\n\n${markdownTable(['row', 'what works', 'where', 'tested by'], cells)}`
  })
  return [
    'Sections A to E cover five kinds of published etcd guides, and F covers later operations. Each row names a result, its\n' +
      'runbook and its test files. The name of each test starts with its row, such as `A7`.',
    ...sections,
  ]
    .join('\n\n')
    .concat('\n')
}

/** test/e2e/README.md as it should be now. */
export const currentPage = (): string =>
  withMade(
    readFileSync(`${ROOT}test/e2e/README.md`, 'utf8'),
    '<!-- Made from the names of the end-to-end tests by `npm run docs`. -->',
    scenarioTables(
      endToEndTests(),
      readdirSync(`${ROOT}docs/runbooks`).map(file => file.replace(/\.md$/, '')),
    ),
    'test/e2e/README.md has lost its markers',
  )
