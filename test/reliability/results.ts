import type { Outcome, PartName, Seen } from './case.ts'

/** A case's last run. The date is in UTC. The seconds include the setup since the previous case of its lane. */
export type Tried = { at: string; version: string; commit: string; seed: number; seconds: number }

/** A case with its last outcome, if it has run. */
export type CaseResult = { part: PartName; id: string; title: string; outcome?: Outcome; tried?: Tried }

export const keyOf = ({ part, id }: { part: PartName; id: string }): string => `${part} · ${id}`

/** One run of the suite, with all its cases. */
export type Results = { seed: number; allBoundaries: boolean; cases: CaseResult[] }

const oneLine = (text: string): string => {
  const line = text.split('\n')[0]!
  return line.length > 160 ? `${line.slice(0, 159)}…` : line
}

const shortened = ({ outcome, ...rest }: CaseResult): CaseResult => {
  if (!outcome) return rest
  const { note, said = note, ...others } = outcome
  return { ...rest, outcome: { ...others, said: said && oneLine(said) } }
}

/** The results as JSON, with a line for each case. Pure. */
export const written = ({ seed, allBoundaries, cases }: Results): string =>
  `{"seed":${seed},"allBoundaries":${allBoundaries},"cases":[
${cases.map(each => JSON.stringify(shortened(each))).join(',\n')}
]}
`

/** What `written` wrote. Pure. */
export const read = (text: string): Results => JSON.parse(text)

/** Adds up the clients' totals. */
export const sumOf = (all: Seen[]): Seen => ({
  acknowledged: all.reduce((sum, { acknowledged }) => sum + acknowledged, 0),
  unknown: all.reduce((sum, { unknown }) => sum + unknown, 0),
  lost: all.reduce((sum, { lost }) => sum + lost, 0),
  longestGapMs: Math.max(0, ...all.map(({ longestGapMs }) => longestGapMs)),
})

/** Totals over cases, including those that have not run. */
type Total = { tried: number; ok: number; of: number; seen: Seen; count: number; seconds: number }

/** The total of some cases. Pure. */
export const totalOf = (cases: CaseResult[]): Total => ({
  tried: cases.filter(({ outcome }) => outcome).length,
  ok: cases.filter(({ outcome }) => outcome?.ok).length,
  of: cases.length,
  seen: sumOf(cases.flatMap(({ outcome }) => outcome?.seen ?? [])),
  count: cases.reduce((sum, { outcome }) => sum + (outcome?.count ?? 0), 0),
  seconds: cases.reduce((sum, { tried }) => sum + (tried?.seconds ?? 0), 0),
})

export const casesOf = (cases: CaseResult[], ...parts: PartName[]): CaseResult[] =>
  cases.filter(({ part }) => parts.includes(part))

export const failuresOf = (cases: CaseResult[]): CaseResult[] =>
  cases.filter(({ outcome }) => outcome?.ok === false)

/** The last line of a run. Pure. */
export const lastLine = (cases: CaseResult[]): string => {
  const { seen } = totalOf(cases)
  const kills = totalOf(casesOf(cases, 'boundaries', 'inside'))
  const nemeses = totalOf(casesOf(cases, 'nemeses'))
  const simulated = totalOf(casesOf(cases, 'simulated kills'))
  return `acknowledged ${seen.acknowledged}, lost ${seen.lost}, boundaries ${kills.ok} of ${kills.tried} converged, nemeses ${nemeses.ok} of ${nemeses.tried}, simulated kills ${simulated.count}`
}
