import { readFileSync } from 'node:fs'
import { compareVersions } from '../../runbooks/etcd/inventory/releases.ts'
import { markdownTable } from '../docs/markdown.ts'
import type { Tested } from '../runner/junit.ts'

/** The results of one etcd version on one Debian release, with their date (UTC). */
export type Row = { version: string; debian: string; on: string; cells: Record<string, string> }

const SOURCE_BUILDS = readFileSync(new URL('source-builds.md', import.meta.url), 'utf8')
const FIXED = ['etcd', 'Debian', 'date']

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

/** Renders docs/matrix.md. */
export const matrixPage = (rows: Row[]): string => {
  const columns = [...new Set(rows.flatMap(({ cells }) => Object.keys(cells)))]
  const lines = rows.map(({ version, debian, on, cells }) => [
    version,
    debian,
    on,
    ...columns.map(column => cells[column] ?? ''),
  ])
  return `# Tested etcd versions and distributions

<!-- Made from the results of the tests and test/matrix/source-builds.md by \`npm run matrix\`. -->

Each row tests one etcd version on one Debian release, with three members and a load balancer. The columns are the tests in
[test/matrix](../test/matrix). The 3.4 and 3.5 binaries are Debian's builds, but 3.4.16 is from conda-forge.
To test another version, put its release archive
into \`test/lab/mirror\`. All databases were almost empty.

Debian testing has Rust's coreutils and sudo-rs, like Ubuntu since 25.10. There the runbooks log in as a user with sudo.

${markdownTable([...FIXED, ...columns], lines)}

## Distributions
All test hosts are amd64 containers with a real systemd and sshd, not VMs or physical machines.

[The requirements](hosts.md#requirements) list each distribution. **Ubuntu and the RHEL family were never run.**
The package commands ran once with dnf 4.14 on Debian. HAProxy ran once in a Debian VM with the SELinux policy of CentOS Stream 9.

On RHEL, expect to install tar, open ports in firewalld, and allow HAProxy's ports in SELinux. Preflight prints the commands.
RHEL 9 has no etcd package, so \`install.from: package\` needs another repository.

${SOURCE_BUILDS}`
}

/** Parses the rows from the output of `matrixPage`. */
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
