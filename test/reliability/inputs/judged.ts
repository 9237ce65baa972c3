import { merged, refusal } from '../../../lib/preflight/findings.ts'
import type { Outcome } from '../case.ts'
import { exitOf, type Judged } from './entry.ts'

/** The words of an operator for each verdict, in those of preflight. */
const LEVELS = { refuse: 'fail', warn: 'warn', inform: 'info', accept: undefined } as const

/** Gives machines to the judges of preflight. @throws Error with what they found instead */
export const tryJudged = async (entry: Judged): Promise<Omit<Outcome, 'ok'>> => {
  const found = await entry.findings()
  const words = found.map(finding => {
    const [{ sentence, next }] = merged([finding]) as [{ sentence: string; next: string }]
    return `${finding.problem.level}: ${sentence}. ${next}`
  })
  const at = words.findIndex(text => entry.says.every(part => text.includes(part)))
  const error = refusal(found)
  const level = LEVELS[entry.verdict]
  if (level ? found[at]?.problem.level !== level : error)
    throw new Error(`preflight found ${words.length ? `\n${words.join('\n')}` : 'nothing'}`)
  if (!level) return { exit: 0 }
  const exit = error?.exit ?? 0
  if (exit !== exitOf(entry)) throw new Error(`preflight would end with ${exit}, not ${exitOf(entry)}`)
  return { exit, said: words[at]!.replace(/^\w+: /, '') }
}
