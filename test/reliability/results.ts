import type { Outcome, PartName, Seen } from './case.ts'

/** The date (UTC), commit and seed of a case's last run. */
export type Tried = { at: string; commit: string; seed: number }

/** A case with its last outcome, if it has run. */
export type CaseResult = { part: PartName; id: string; title: string; outcome?: Outcome; tried?: Tried }

export const keyOf = ({ part, id }: { part: PartName; id: string }): string => `${part} · ${id}`

/**
 * Merges new results into saved results. A full run replaces all results. Otherwise the run drops only obsolete cases in
 * its own rows.
 */
export const merged = (before: CaseResult[], now: CaseResult[], everything: boolean): CaseResult[] => {
  if (everything) return now
  const place = (each: CaseResult) => `${each.part} · ${rowOf(each)}`
  const [rows, keys] = [new Set(now.map(place)), new Set(now.map(keyOf))]
  const still = before.filter(each => !rows.has(place(each)) || keys.has(keyOf(each)))
  const cases = new Map(still.map(each => [keyOf(each), each]))
  for (const each of now) {
    const known = cases.get(keyOf(each))
    // An outcome keeps its title, because the title of a random case depends on the seed.
    if (each.outcome || !known?.outcome) cases.set(keyOf(each), each)
  }
  return [...cases.values()]
}

/** Parts of several hundred cases: the page has a row for each group of them, which is an id without its last word. */
const SUMMED: PartName[] = ['boundaries', 'inside', 'power cuts']
export const isSummed = (part: PartName): boolean => SUMMED.includes(part)

const rowOf = ({ part, id }: CaseResult): string =>
  isSummed(part) ? id.split(' · ').slice(0, -1).join(' · ') || id : id

/** Groups cases by their row on the page. */
export const rowsOf = (cases: CaseResult[]): Map<string, CaseResult[]> => {
  const rows = new Map<string, CaseResult[]>()
  for (const each of cases) rows.set(rowOf(each), [...(rows.get(rowOf(each)) ?? []), each])
  return rows
}

const oneLine = (text: string): string => {
  const line = text.split('\n')[0]!
  return line.length > 160 ? `${line.slice(0, 159)}…` : line
}

/** The fields of a case that are saved. */
const forPage = ({ part, id, title, outcome, tried }: CaseResult): CaseResult => {
  const { ok = false, seen, measured, exit, said, note } = outcome ?? {}
  const words = said ?? note
  const told = isSummed(part) ? {} : { exit, said: words && oneLine(words) }
  return {
    part,
    id,
    title: isSummed(part) ? '' : title,
    outcome: outcome && { ok, ...told, seen, measured },
    tried: tried && { ...tried, at: tried.at.slice(0, 10) },
  }
}

/** The results as they are kept: JSON with a line for each row of the page. Pure. */
export const written = (cases: CaseResult[]): string => {
  const parts = [...new Set(cases.map(({ part }) => part))]
  const rows = parts.flatMap(part => [...rowsOf(cases.filter(each => each.part === part)).values()])
  return `[\n${rows.map(row => JSON.stringify(row.map(forPage))).join(',\n')}\n]\n`
}

/** What `written` wrote. Pure. */
export const read = (text: string): CaseResult[] => (JSON.parse(text) as CaseResult[][]).flat()

/** Adds up the clients' totals. */
export const sumOf = (all: Seen[]): Seen => ({
  acknowledged: all.reduce((sum, { acknowledged }) => sum + acknowledged, 0),
  unknown: all.reduce((sum, { unknown }) => sum + unknown, 0),
  lost: all.reduce((sum, { lost }) => sum + lost, 0),
  longestGapMs: Math.max(0, ...all.map(({ longestGapMs }) => longestGapMs)),
})

/** Totals over cases, including those that have not run. */
type Total = { tried: number; ok: number; of: number; seen: Seen }

/** The total of some cases. Pure. */
export const totalOf = (cases: CaseResult[]): Total => ({
  tried: cases.filter(({ outcome }) => outcome).length,
  ok: cases.filter(({ outcome }) => outcome?.ok).length,
  of: cases.length,
  seen: sumOf(cases.flatMap(({ outcome }) => outcome?.seen ?? [])),
})

const BOUNDARIES: PartName[] = ['boundaries', 'inside']

/** The last line of a run. Pure. */
export const lastLine = (cases: CaseResult[]): string => {
  const { seen } = totalOf(cases)
  const boundaries = totalOf(cases.filter(({ part }) => BOUNDARIES.includes(part)))
  const nemeses = totalOf(cases.filter(({ part }) => part === 'nemeses'))
  return `acknowledged ${seen.acknowledged}, lost ${seen.lost}, boundaries ${boundaries.ok} of ${boundaries.tried} converged (${boundaries.of - boundaries.tried} not tried), nemeses ${nemeses.ok} of ${nemeses.tried}`
}
