import { markdownTable } from '../docs/markdown.ts'
import { PARTS, type PartName } from './case.ts'
import { clientsTable } from './clients/table.ts'
import { type CaseResult, casesOf, failuresOf, keyOf, lastLine, type Results, totalOf } from './results.ts'

const count = (number: number): string => number.toLocaleString('en')
const minutes = (seconds: number): string => count(Math.ceil(seconds / 60))
const quoted = (text?: string): string => (text ? `\`\` ${text} \`\`` : '')
const allOf = (values: (string | number | undefined)[]): string =>
  [...new Set(values.filter(value => value !== undefined && value !== ''))].join(', ')

const passed = (cases: CaseResult[]): string => {
  const { ok, of } = totalOf(cases)
  return ok === of ? `${count(ok)} of ${count(of)}` : `**${count(ok)} of ${count(of)}**`
}

const WRITES = ['acknowledged', 'lost', 'longest gap']
const writes = (cases: CaseResult[]): string[] => {
  const { acknowledged, lost, longestGapMs } = totalOf(cases).seen
  return acknowledged ? [count(acknowledged), count(lost), `${count(longestGapMs)} ms`] : ['', '', '']
}

const overview = (cases: CaseResult[]): string =>
  markdownTable(
    ['kind', 'passed', ...WRITES, 'minutes'],
    (Object.keys(PARTS) as PartName[]).map(part => {
      const own = casesOf(cases, part)
      return [PARTS[part], passed(own), ...writes(own), minutes(totalOf(own).seconds)]
    }),
  )

const failures = (cases: CaseResult[]): string =>
  markdownTable(
    ['id', 'case', 'error'],
    cases.map(each => [keyOf(each), each.title, quoted(each.outcome?.said)]),
  )

const scenarioOf = ({ id }: CaseResult) => id.split(' · ')[0]

const kills = ({ cases, allBoundaries }: Results): string => {
  const references = casesOf(cases, 'references')
  const rows = references.map(reference => {
    const own = casesOf(cases, 'boundaries', 'inside').filter(
      each => scenarioOf(each) === scenarioOf(reference),
    )
    const random = casesOf(own, 'inside')
    return [
      reference.title,
      reference.outcome?.count?.toString() ?? '',
      passed(casesOf(own, 'boundaries')),
      random.length ? passed(random) : '',
      ...writes(own),
    ]
  })
  const possible = `${references.every(({ outcome }) => outcome?.ok) ? '' : 'at least '}${count(totalOf(references).count)}`
  const share = allBoundaries ? 'all of them' : `a fixed share of ${totalOf(casesOf(cases, 'boundaries')).of}`
  const simulated = totalOf(casesOf(cases, 'simulated kills').filter(({ outcome }) => outcome?.count))
  return `On simulated hosts, ${simulated.ok} unit test files passed with ${count(simulated.count)} kills.
On lab hosts, the scenarios have ${possible} kill points. A kill point is a boundary with one target. The suite takes ${share}.

${markdownTable(['scenario', 'kill points', 'passed at boundaries', 'passed at random times', ...WRITES], rows)}`
}

const result = ({ outcome }: CaseResult): string =>
  outcome ? (outcome.ok ? 'passed' : '**failed**') : 'not run'

const nemeses = (cases: CaseResult[]): string =>
  markdownTable(
    ['id', 'case', 'longest gap', 'exit', 'result'],
    cases.map(each => [
      each.id,
      each.title,
      writes([each])[2]!,
      each.outcome?.exit?.toString() ?? '',
      result(each),
    ]),
  )

const withNotes = (column: string, cases: CaseResult[]): string =>
  markdownTable(
    ['case', column, 'result'],
    cases.map(each => [each.title, each.outcome?.ok ? quoted(each.outcome.said) : '', result(each)]),
  )

/** The generated part of test/reliability/README.md. Pure. */
export const tablesOf = (results: Results): string => {
  const { cases } = results
  const { tried, ok, of, seconds } = totalOf(cases)
  const failed = failuresOf(cases)
  return `${[
    tried < of && `**This run is incomplete: ${count(of - tried)} cases have no result.**`,
    `${count(tried)} of ${count(of)} cases were run, and ${count(ok)} passed. Their times add up to ${minutes(seconds)} minutes.`,
    `**${lastLine(cases)}**`,
    `\`\`\`
dates    ${allOf(cases.map(({ tried }) => tried?.at).sort())}
commits  ${allOf(cases.map(({ tried }) => tried?.commit))}
seeds    ${allOf(cases.map(({ tried }) => tried?.seed))}
\`\`\``,
    overview(cases),
    failed.length && `### Failed cases\n\n${failures(failed)}`,
    `### ${PARTS.clients}\n\n${clientsTable(casesOf(cases, 'clients'))}`,
    `### Kills\n\n${kills(results)}`,
    `### ${PARTS.nemeses}\n\n${nemeses(casesOf(cases, 'nemeses'))}`,
    `### Disasters\n\n${withNotes('commands', casesOf(cases, 'disasters', 'simulated disasters'))}`,
    `### ${PARTS.security}\n\n${withNotes('note', casesOf(cases, 'security'))}`,
  ]
    .filter(Boolean)
    .join('\n\n')}\n`
}
