import { readFileSync, writeFileSync } from 'node:fs'
import { groupCommands } from '../../lib/output/command-list.ts'
import type { Of, Stamped } from '../../lib/output/events.ts'
import { commandLines } from '../../lib/output/lines.ts'
import { layout } from '../../lib/output/screen.ts'
import { linesOf } from '../../lib/util/text.ts'
import { ROOT } from '../lab/paths.ts'
import { type RecordedFile, recordedFile } from './recorded-files.ts'

// The commands of real runs, for "What it runs". record-commands.sh makes the runs.

const FILE = `${ROOT}test/docs/commands.json`

type Step = { title: string; lines: string[] }
type RecordedRun = { runbook: string; situation: string; steps: Step[] }

export const recording = (): { runs: RecordedRun[]; files: RecordedFile[] } =>
  JSON.parse(readFileSync(FILE, 'utf8'))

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

/**
 * Replaces the recording. For each run, the file `log` has a line with the situation, and then events and files
 * as JSON lines. The lab's names become those of the README.
 */
export const saveCommands = (log: string): void => {
  const text = readFileSync(log, 'utf8')
    .replace(/http:\/\/10\.213\.\d+\.1:8000\/etcd/g, 'https://mirror.example.com/etcd')
    .replace(/10\.213\.\d+\.101\b/g, '10.0.0.21')
    .replace(/10\.213\.\d+\./g, '10.0.0.')
    .replaceAll('docs-commands', 'demo')
  const files: RecordedFile[] = []
  const logged: { situation: string; events: Stamped[] }[] = []
  for (const line of linesOf(text)) {
    const entry: Stamped | RecordedFile | undefined = line.startsWith('{') ? JSON.parse(line) : undefined
    if (!entry) logged.push({ situation: line, events: [] })
    else if ('event' in entry) logged.at(-1)!.events.push(entry)
    else files.push(recordedFile(entry))
  }
  const runs = logged.map(({ situation, events }) => {
    const { runbook } = events[0] as Of<'start'>
    return { runbook, situation, steps: stepsIn(events, runbook) }
  })
  writeFileSync(FILE, `${JSON.stringify({ runs, files }, null, 1)}\n`)
}

/** A Markdown code block. */
export const commandsBlock = ({ steps }: RecordedRun): string =>
  [
    '```',
    ...steps.flatMap(({ title, lines }) => [`● ${title}`, ...lines.map(line => `  ${line}`)]),
    '```',
  ].join('\n')
