import { markdownTable } from '../docs/markdown.ts'
import type { PartName } from './case.ts'
import { isDisturbed } from './clients/table.ts'
import { type CaseResult, casesOf, totalOf } from './results.ts'
import { allOf, count, passed } from './tables.ts'

const CLAIMS: [claim: string, ...parts: PartName[]][] = [
  ['A run is killed, and the same command finishes the work', 'boundaries', 'inside'],
  ['A crash, a partition, a full disk or another fault ends as expected', 'nemeses'],
  ['A power cut leaves every managed file complete', 'power cuts'],
  ['After a disaster, the advice of `status` leads to a healthy cluster', 'disasters'],
  ['Two operators never change a cluster at the same time', 'operators'],
  ['Bad input is refused before any change', 'inputs'],
  ['Secrets, ports, host keys and sandboxes pass their checks', 'security'],
]

const disturbances = (cases: CaseResult[]): string[][] =>
  cases.flatMap(({ title, outcome }) =>
    Object.values(outcome?.measured?.clients ?? {})
      .filter(isDisturbed)
      .map(({ version, demotions, longestPauseMs, errors }) => [
        title,
        version.split(',')[0]!,
        count(demotions),
        `${(longestPauseMs / 1000).toFixed(1)} s`,
        count(errors),
      ]),
  )

/** The suite's part of docs/results.md. Pure. */
export const summaryOf = (cases: CaseResult[]): string => {
  const { tried, ok, of, seen } = totalOf(cases)
  const measured = casesOf(cases, 'clients').filter(({ outcome }) => outcome?.measured)
  const claims = CLAIMS.map(([claim, ...parts]) => [claim, passed(casesOf(cases, ...parts))])
  return `Measured with version ${allOf(cases.map(each => each.tried?.version))}. ${tried} of ${of} cases were run, and ${ok} passed.
**Of ${count(seen.acknowledged)} acknowledged writes, ${count(seen.lost)} were lost.** The main groups:

${markdownTable(['test', 'passed'], claims)}

### Patroni and Kubernetes
Real clients wrote during ${measured.length} operations. The table lists every demotion, failed write, and pause above one second.

${markdownTable(['operation', 'client', 'demotions', 'longest pause', 'failed writes'], disturbances(measured))}
`
}
