import { bytes } from '../../../lib/util/text.ts'
import { markdownTable } from '../../docs/markdown.ts'
import type { Measured, Outcome } from '../case.ts'
import type { CaseResult } from '../results.ts'
import type { Program } from './client.ts'
import { PROGRAMS } from './programs.ts'

const GOAL_MS = 1000
/** A leadership transfer can drop a forwarded write, which then times out after 7 s. Only a longer pause fails a case. */
const LIMIT_MS = 8000

const isDisturbed = ({ demotions, errors, longestPauseMs }: Measured['clients'][string]): boolean =>
  demotions > 0 || errors > 0 || longestPauseMs > GOAL_MS

const cell = (client?: Measured['clients'][string]): string => {
  if (!client) return 'not run'
  const { demotions, longestPauseMs, errors, wasPaused } = client
  const text = `${demotions} · ${longestPauseMs.toLocaleString('en')} ms · ${errors}`
  return `${isDisturbed(client) ? `**${text}**` : text}${wasPaused ? ' (P)' : ''}`
}

/** Fails for a demotion or a long pause of any program that is not in `mayDisturb`. */
export const outcomeOf = (measured: Measured, mayDisturb: Program[] = []): Outcome => {
  const clients = Object.entries(measured.clients)
  const ok = clients.every(
    ([name, { demotions, longestPauseMs }]) =>
      (!demotions && longestPauseMs <= LIMIT_MS) || mayDisturb.some(program => program.name === name),
  )
  const lines = clients.map(
    ([name, { demotions, longestPauseMs, errors }]) =>
      `${name}: demotions ${demotions}, longest pause ${longestPauseMs} ms, errors ${errors}`,
  )
  return { ok, measured, note: lines.join('\n') }
}

/** Renders a row for each operation and a column for each program, with a legend. */
export const clientsTable = (cases: CaseResult[]): string => {
  const names = PROGRAMS.map(({ name }) => name)
  const versions = (name: string) =>
    [...new Set(cases.flatMap(({ outcome }) => outcome?.measured?.clients[name]?.version ?? []))].join(
      ' and ',
    )
  const row = ({ id, title, outcome }: CaseResult) => {
    const { etcd = '', databaseBytes, clients = {} } = outcome?.measured ?? {}
    return [
      id,
      outcome?.ok === false ? `${title}: **failed**` : title,
      etcd,
      databaseBytes ? bytes(databaseBytes) : '',
      ...names.map(name => (outcome && !outcome.measured ? 'no result' : cell(clients[name]))),
    ]
  }
  const table = markdownTable(
    ['id', 'operation', 'etcd', 'database', ...names.map(name => versions(name) || name)],
    cases.map(row),
  )
  return `Each cell has: demotions · longest pause · failed writes. Bold marks a demotion, a failed write or a pause above one second.
(P) marks a run that needs \`patronictl pause\`. The database size is from before the operation, and the etcd version from after it.

${table}`
}
