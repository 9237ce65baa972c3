import type { Seen } from '../case.ts'
import { type History, mayWrite } from '../checker/history.ts'

type Operations = History['operations']

/** The writes that were acknowledged. Pure. */
export const acknowledged = (operations: Readonly<Operations>): Operations =>
  operations.filter(operation => operation.outcome === 'ok' && mayWrite(operation))

/** The longest interval between these times, in ms. */
export const longestBetween = (times: readonly number[]): number =>
  [...times]
    .sort((a, b) => a - b)
    .reduce((most, time, at, sorted) => Math.max(most, time - (sorted[at - 1] ?? time)), 0)

/** The totals and anomalies of a load. */
export type Verdict = { seen: Seen; violations: string[] }

/**
 * The numbers of a history whose clients stopped at `end`; the longest gap is from one acknowledged write to the next of
 * any client, or to the end. Pure.
 */
export const seenIn = ({ operations }: History, lost: number, end: number): Seen => {
  const times = acknowledged(operations).map(operation => operation.return)
  return {
    acknowledged: times.length,
    unknown: operations.filter(operation => operation.outcome === 'unknown').length,
    lost,
    longestGapMs: times.length ? Math.round(longestBetween([...times, end])) : 0,
  }
}

/** Fewer acknowledged writes than this prove nothing. */
const FLOOR = 20

/** The totals of a valid load. @throws Error for lost writes, anomalies or too few writes */
export const mustHold = ({ seen, violations }: Verdict, floor = FLOOR): Seen => {
  if (seen.lost || violations.length)
    throw new Error([`acknowledged ${seen.acknowledged}, lost ${seen.lost}`, ...violations].join('\n'))
  if (seen.acknowledged < floor)
    throw new Error(`no evidence: only ${seen.acknowledged} writes were acknowledged, ${floor} are needed`)
  return seen
}
