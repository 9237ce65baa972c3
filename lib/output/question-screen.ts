import { wrapAfter } from '../util/text.ts'
import { changeLines, MOST_LINES, withoutContext } from './diff.ts'
import type { ChangeNote, Event } from './events.ts'
import { type Layout, type Output, questionLines, rowsOf } from './screen.ts'

/** A plan gets these rows even below long warnings. */
const FEWEST_ROWS = 6

/** Keeps only the first diff of each resource. The other hosts usually differ only in their addresses. */
const withFirstDiffs = (changes: ChangeNote[]): ChangeNote[] =>
  changes.map(change => {
    const first = changes.find(({ what }) => what === change.what)!
    return change.diff === first.diff ? change : { ...change, diff: undefined }
  })

/** The changes above a question, cut to `rows` of the window. The diffs are cut first, so that each resource is named. */
const planLines = (layout: Layout, title: string, notes: ChangeNote[], rows: number): string[] => {
  const { paint, width } = layout
  const fits = (lines: string[]) => rowsOf(lines, width) <= Math.max(rows, FEWEST_ROWS)
  const heading = wrapAfter(`  ${paint.cyan('~')} `, title, width)
  const changes = withoutContext(notes)
  const whole = [...heading, ...changeLines(layout, changes)]
  if (fits(whole)) return whole

  const hint = wrapAfter('      ', 'This plan is cut. To see all of it, add --dry-run --verbose.', width)
  const framed = (lines: string[]) => [...heading, ...lines, ...hint.map(line => paint.dim(line))]
  for (let most = MOST_LINES; most > 1; most--) {
    const lines = framed(changeLines(layout, withFirstDiffs(changes), most))
    if (fits(lines)) return lines
  }
  const withoutDiffs = changes.map(change => ({ ...change, diff: undefined }))
  const lines = changeLines(layout, withoutDiffs)
  while (lines.length && !fits(framed(lines))) lines.pop()
  return framed(lines)
}

/** Keeps a question on one screen with its plan, and with the warnings above the plan. */
export const questionScreen = (stream: Output, view: () => Layout) => {
  let plan: { title: string; changes: ChangeNote[] } | undefined
  /** The rows from the first warning on. A change, an answer or another runbook ends the count. */
  let reasonRows: number | undefined
  let asked: string[] = []
  const roomAbove = (event: Event) => {
    const { width, verbose } = view()
    if (event.event !== 'question' || verbose || !stream.isTTY) return Number.POSITIVE_INFINITY
    return (stream.rows || 24) - (reasonRows ?? 0) - rowsOf(questionLines(event.question, width), width)
  }
  return {
    /** A plan waits for the next event, because its room depends on the question. */
    hold: (title: string, changes: ChangeNote[]) => {
      plan = { title, changes }
    },
    /** Call it for every event. Returns the lines of a waiting plan. */
    before: (event: Event): string[] => {
      const lines = plan ? planLines(view(), plan.title, plan.changes, roomAbove(event)) : []
      plan = undefined
      if (event.event === 'question') asked = event.question.split('\n')
      if (event.event === 'warning') reasonRows ??= 0
      if (['mutation', 'answer', 'runbook'].includes(event.event)) reasonRows = undefined
      return lines
    },
    countPrinted: (lines: string[]) => {
      if (reasonRows !== undefined) reasonRows += rowsOf(lines, view().width)
    },
    /** Whether a remark only repeats a line of the last question. */
    isRepeated: (event: Event): boolean =>
      (event.event === 'note' || event.event === 'warning') && !event.next && asked.includes(event.message),
  }
}
