import { readFileSync, writeFileSync } from 'node:fs'
import { groupCommands } from '../../lib/output/command-list.ts'
import type { Of, Stamped } from '../../lib/output/events.ts'
import { commandLines } from '../../lib/output/lines.ts'
import { layout } from '../../lib/output/screen.ts'
import { linesOf } from '../../lib/util/text.ts'
import { ROOT } from '../lab/paths.ts'
import { withMade } from './generated-section.ts'

// The commands of real runs, for "What it runs" and for the tutorial. record-commands.sh makes the runs.

const FILE = `${ROOT}docs/runbooks/commands.json`

type Step = { title: string; lines: string[] }
export type RecordedRun = { runbook: string; situation: string; steps: Step[] }

export const recordedRuns = (): RecordedRun[] => JSON.parse(readFileSync(FILE, 'utf8'))

/** A step of an included runbook is only named, because that runbook has its own page. */
const stepsIn = (events: Stamped[], runbook: string): Step[] => {
  const steps: Step[] = []
  let start: Of<'step-start'> | undefined
  let commands: Of<'command'>[] = []
  for (const event of events) {
    if (event.event === 'step-start') [start, commands] = [event, []]
    if (event.event === 'command') commands.push(event)
    if (event.event !== 'step-end' || !commands.length) continue
    const inOrder =
      start!.hosts.length > 1 && commands[0]!.step === start!.title
        ? commands.toSorted((a, b) => a.host.localeCompare(b.host))
        : commands
    const lines = commandLines(layout(undefined, false, true), groupCommands(start!, inOrder)).map(line =>
      line.slice(6),
    )
    const step =
      event.runbook === runbook
        ? { title: event.title, lines }
        : { title: `The commands of ${event.runbook}`, lines: [] }
    if (step.title !== steps.at(-1)?.title) steps.push(step)
  }
  return steps
}

/** `log` has a line with the situation before the events of each run. The lab's names become those of the README. */
export const saveCommands = (log: string): void => {
  const text = readFileSync(log, 'utf8')
    .replace(/http:\/\/10\.213\.\d+\.1:8000\/etcd/g, 'https://mirror.example.com/etcd')
    .replace(/10\.213\.\d+\.101\b/g, '10.0.0.21')
    .replace(/10\.213\.\d+\./g, '10.0.0.')
    .replaceAll('docs-commands', 'demo')
  const runs = text.split(/^(?=[^{\n])/m).map(part => {
    const [situation = '', ...lines] = linesOf(part)
    const events: Stamped[] = lines.map(line => JSON.parse(line))
    const { runbook } = events[0] as Of<'start'>
    return { runbook, situation, steps: stepsIn(events, runbook) }
  })
  writeFileSync(FILE, `${JSON.stringify(runs, null, 1)}\n`)
}

/** A Markdown code block. */
export const commandsBlock = ({ steps }: RecordedRun): string =>
  [
    '```',
    ...steps.flatMap(({ title, lines }) => [`● ${title}`, ...lines.map(line => `  ${line}`)]),
    '```',
  ].join('\n')

/** Fills each `<!-- The commands of 02-unit -->` with the first recorded run of that runbook. */
export const withCommands = (page: string): string =>
  [...page.matchAll(/<!-- The commands of ([\w-]+)\. -->/g)].reduce((text, [marker, name]) => {
    const block = commandsBlock(recordedRuns().find(({ runbook }) => runbook === name)!)
    const folded = `<details><summary>The commands behind this step</summary>\n\n${block}\n</details>\n`
    return withMade(text, marker, folded, `the marker of ${name} has no end`)
  }, page)
