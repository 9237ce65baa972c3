import { adviceText, remarkText } from '../../simulation/advice.ts'
import type { RunResult } from '../run.ts'

/** All text that an operator sees: errors, warnings, changes and output. */
export const wordsOf = ({ events, stderr }: RunResult): string =>
  [
    ...events.flatMap(event => {
      if (event.event === 'error')
        return [
          event.message,
          ...Object.values(event.details ?? {}).flatMap(one => (one === true ? [] : adviceText(one))),
        ]
      if (event.event === 'step-end')
        return event.changes.map(({ host, what, how }) => `${host}: ${what}: ${how}`)
      if (event.event === 'table') return event.rows.map(row => row.join(' '))
      return 'message' in event && typeof event.message === 'string' ? [remarkText(event)] : []
    }),
    stderr,
  ].join('\n')

/** A Node stack trace, which operators must never see. */
const STACK = /^ {4}at .+:\d+:\d+\)?$/m

/** The mismatches between a run and its expectations. */
export const complaintsAbout = (
  { exit, words }: { exit: number | null; words: string },
  expected: { exit: number; says: string[] },
): string[] => [
  ...(exit === expected.exit ? [] : [`it ended with ${exit}, not ${expected.exit}`]),
  ...(STACK.test(words) ? ['it ended with a stack trace'] : []),
  ...expected.says.filter(part => !words.includes(part)).map(part => `it did not say “${part}”`),
]

/** The sentence of a run that is shown in the table: the first that has any of the expected words. Pure. */
export const sentenceOf = (words: string, says: string[]): string | undefined => {
  const lines = words.split('\n').filter(line => line.trim())
  return (lines.find(line => says.some(part => line.includes(part))) ?? lines[0])?.trim()
}
