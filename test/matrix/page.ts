import { compareVersions } from '../../runbooks/etcd/inventory/releases.ts'
import { markdownTable } from '../docs/markdown.ts'
import type { Tested } from '../runner/junit.ts'

/** The results of one etcd version on one Debian release, with their date (UTC) and commit. */
export type Row = { version: string; debian: string; on: string; cells: Record<string, string> }

const FIXED = ['etcd', 'Debian', 'date and commit']

const columnOf = (name: string) => name.split(':')[0]!

/** The cells of a row. A note `# column: text` is added to a passed test. */
export const cellsOf = (
  results: Pick<Tested, 'name' | 'passed'>[],
  notes: string[],
): Record<string, string> => {
  const said = new Map(notes.map(note => [columnOf(note.slice(2)), note.slice(2).replace(/^[^:]*: /, '')]))
  return Object.fromEntries(
    results.map(({ name, passed }) => {
      const words = said.get(columnOf(name))
      const cell = words?.startsWith('refused') ? words : ['passed', words].filter(Boolean).join(': ')
      return [columnOf(name), passed ? cell : 'failed']
    }),
  )
}

const keyOf = ({ version, debian }: Row) => `${version} ${debian}`

/** Merges new results into earlier rows. Sorts by etcd version, then by Debian release. */
export const merged = (before: Row[], now: Row[]): Row[] => {
  const rows = new Map(before.map(row => [keyOf(row), row]))
  for (const row of now)
    rows.set(keyOf(row), { ...row, cells: { ...rows.get(keyOf(row))?.cells, ...row.cells } })
  return [...rows.values()].sort(
    (a, b) => compareVersions(a.version, b.version) || a.debian.localeCompare(b.debian),
  )
}

/** Renders the table of test/matrix/README.md. */
export const matrixTable = (rows: Row[]): string => {
  const columns = [...new Set(rows.flatMap(({ cells }) => Object.keys(cells)))]
  const lines = rows.map(({ version, debian, on, cells }) => [
    version,
    debian,
    on,
    ...columns.map(column => cells[column] ?? ''),
  ])
  return markdownTable([...FIXED, ...columns], lines)
}

/** Parses the rows from the first section of the page. */
export const rowsIn = (page: string): Row[] => {
  const [heading, , ...lines] = page
    .split('\n## ')[0]!
    .split('\n')
    .filter(line => line.startsWith('| '))
    .map(line =>
      line
        .slice(2, -2)
        .split(' | ')
        .map(cell => cell.trim().replaceAll('\\|', '|')),
    )
  return lines.map(([version = '', debian = '', on = '', ...cells]) => ({
    version,
    debian,
    on,
    cells: Object.fromEntries(
      cells.flatMap((cell, at) => (cell ? [[heading![at + FIXED.length]!, cell]] : [])),
    ),
  }))
}
