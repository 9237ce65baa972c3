import { existsSync, readFileSync } from 'node:fs'
import { GROUPS, optionLabel, optionsOf } from '../../../lib/cli/options.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import { wrapAfter } from '../../../lib/util/text.ts'
import { CHECKOUT } from './checkout.ts'

const SCREEN = { columns: 80, rows: 24 }

const EXIT_CODES = '0 done, 1 failed, 2 usage, 3 unreachable, 4 locked, 5 refused, 10 changes'

type Option = [option: string, description: string]

const describedLines = (options: Option[]): string[] => {
  const labels = options.map(([option]) => `  ${optionLabel(option).replace(/^--/, '    --')}  `)
  const column = Math.max(...labels.map(({ length }) => length))
  return options.flatMap(([, description], at) =>
    wrapAfter(labels[at]!.padEnd(column), description, SCREEN.columns),
  )
}

const groupedLines = (options: Option[], own = {}): string[] =>
  Object.entries({ More: own, ...GROUPS }).flatMap(([heading, group]) => {
    const labels = options.flatMap(([option]) => (option in group ? optionLabel(option) : []))
    if (!labels.length) return []
    const head = `  ${`${heading}:`.padEnd(9)}`
    const line = labels.join('  ')
    if ((head + line).length <= SCREEN.columns) return head + line
    // A full line has no room for short options and values.
    return wrapAfter(head, line.replace(/-\w, |(?<=\w) \w\S*/g, ''), SCREEN.columns)
  })

/** The text of `--help`. It describes all own options, and as many common options as fit on one screen. It names the others by group. */
export const help = (runbook: Runbook): string => {
  const { name, summary, examples, wraps, exitCodes = EXIT_CODES } = runbook
  const options = optionsOf(runbook)
  const page = `docs/runbooks/${name}.md`
  const lines = (described: number, exampleCount = 3) => [
    `Usage: zx ${wraps ? `[options] runbooks/${name}.ts ARGUMENTS…` : `runbooks/${name}.ts [options]`}`,
    `${summary}.`,
    ...(examples.length ? ['', 'Examples:'] : []),
    ...examples
      .map(example => `  ${example}`)
      .filter(line => line.length <= SCREEN.columns)
      .slice(0, exampleCount),
    '',
    'Options:',
    ...describedLines(options.slice(0, described)),
    ...groupedLines(options.slice(described), runbook.options),
    '',
    `Exit: ${exitCodes}`,
    ...(existsSync(`${CHECKOUT}${page}`) ? [`Details and all options: ${page}`] : []),
  ]
  const own = Object.keys(runbook.options ?? {}).length
  let described = options.length
  while (described > own && lines(described).length > SCREEN.rows) described--
  return lines(described, lines(described).length > SCREEN.rows ? 2 : 3).join('\n')
}

/** The text of `--version`. */
export const version = (): string =>
  `etcd-runbooks ${JSON.parse(readFileSync(`${CHECKOUT}package.json`, 'utf8')).version}`
