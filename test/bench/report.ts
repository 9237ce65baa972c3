import { mkdirSync, writeFileSync } from 'node:fs'
import { withMade } from '../docs/generated-section.ts'
import { markdownTable } from '../docs/markdown.ts'
import { ROOT } from '../lab/paths.ts'
import { textOf } from '../runner/bats.ts'
import { largeTable, sizingTable } from './large/figures.ts'
import type { PartName } from './options.ts'
import { plotsOf } from './plots.ts'
import { NOTHING, type Results, type Run } from './results.ts'
import { formatDuration } from './svg.ts'
import { aimOf, MEASUREMENTS, TARGETS, type Target, verdict } from './targets.ts'

const begin = (name: string): string =>
  `<!-- Made from test/bench/results.json by \`npm run bench\`: ${name}. -->`

const figures = ({ ratios }: Results, all: Target[]): string => {
  const aim = (...cells: string[]) => (all === TARGETS ? cells : [])
  const rows = all
    .filter(({ ratio }) => ratio in ratios)
    .map(target => {
      const { ratio, unit, database = 'almost empty', means } = target
      const met = verdict(target, ratios[ratio]!, [text => text, text => `**${text}**`])
      const value = `${ratios[ratio]}${unit ? ` ${unit}` : ''}`
      return [`\`${ratio}\``, value, ...aim(aimOf(target), met), database, means]
    })
  return rows.length
    ? markdownTable(['name', 'measured', ...aim('target', 'result'), 'database', 'meaning'], rows)
    : 'Not measured yet.'
}

const sizeOf = ({ x }: Run, unit: string): string[] => (x === undefined ? [] : [`${x}${unit}`])

/** The heading and unit of x. */
const UNITS: Partial<Record<PartName, [heading: string, unit: string]>> = {
  rtt: ['round trip', ' ms'],
  scale: ['hosts', ''],
}

const timesTable = (runs: Run[]): string => {
  const [heading, unit] = UNITS[runs[0]!.part] ?? []
  const rows = runs.map(run => [
    run.name,
    ...sizeOf(run, unit ?? ''),
    formatDuration(run.median),
    `${formatDuration(run.min)} – ${formatDuration(run.max)}`,
    run.cpuMs === undefined ? '' : formatDuration(run.cpuMs),
    String(run.samples.length),
  ])
  const columns = ['', ...(heading ? [heading] : []), 'median', 'min – max', 'controller CPU time', 'runs']
  return markdownTable(columns, rows)
}

/** Each run at the usual size is followed by the same run at ten times that size. */
const sizeTable = (runs: Run[]): string => {
  const rows = runs.flatMap((usual, at) => {
    if (at % 2) return []
    const both = [usual, runs[at + 1]!]
    const factor = (both[1]!.median / usual.median).toFixed(1)
    const memory = both.map(({ peakMb }) => `${peakMb} MB`).join(', ')
    return [[usual.name, ...both.map(({ median }) => formatDuration(median)), factor, memory]]
  })
  return markdownTable(['', 'usual size', 'ten times', 'factor', 'controller peak RSS'], rows)
}

const times = (results: Results, part: PartName): string => {
  const runs = results.runs.filter(run => run.part === part)
  const measured = results.measured[part]
  if (!runs.length || !measured) return 'Not measured yet.'
  const when = `Measured on ${measured.at.slice(0, 10)} at ${measured.commit} on ${measured.cores} cores${measured.quick ? ', in a quick run' : ''}.`
  if (['large', 'scheduled', 'diagnosis', 'keys'].includes(part)) return `${largeTable(runs)}\n\n${when}`
  if (part === 'size') return `${sizeTable(runs)}\n\n${when}`
  return `${timesTable(runs)}\n\n${when}${part === 'startup' ? '' : ' The database was almost empty.'}`
}

const pictures = (results: Results, part: PartName): string =>
  plotsOf(results)
    .filter(([file]) => file.split(/[.-]/)[0] === part)
    .map(([file]) => `![${file.replace('.svg', '')}](plots/${file})\n\n`)
    .join('')

const differences = ({ differs }: Results): string => {
  const names = Object.keys(differs).filter(name => name !== 'ours')
  if (!names.length) return 'Not compared yet.'
  return names
    .map(name => {
      const lines = differs[name]!
      return lines.length
        ? `${name}: ${lines.length} differences (\`-\` the runbooks, \`+\` this tool):\n\n\`\`\`\n${lines.join('\n')}\n\`\`\``
        : `${name}: no differences.`
    })
    .join('\n\n')
}

/** The generated sections of the README. */
const MADE: Record<string, (results: Results) => string> = {
  targets: results => figures(results, TARGETS),
  measurements: results => figures(results, MEASUREMENTS),
  noop: results => `${pictures(results, 'noop')}${times(results, 'noop')}`,
  fresh: results => `${pictures(results, 'fresh')}${times(results, 'fresh')}`,
  differences,
  rolls: results => times(results, 'rolls'),
  large: results => `${pictures(results, 'large')}${times(results, 'large')}`,
  scheduled: results => times(results, 'scheduled'),
  diagnosis: results => times(results, 'diagnosis'),
  keys: results => times(results, 'keys'),
  rtt: results => `${pictures(results, 'rtt')}${times(results, 'rtt')}`,
  scale: results => `${pictures(results, 'scale')}${times(results, 'scale')}`,
  size: results => times(results, 'size'),
  delivery: results => times(results, 'delivery'),
  startup: results => times(results, 'startup'),
}

const PAGES: Record<string, typeof MADE> = {
  'test/bench/README.md': MADE,
  'docs/sizing.md': { sizing: sizingTable },
}

/** Renders the results into the page. @throws Error if a marker is missing */
export const withResults = (page: string, results: Results, sections = MADE): string => {
  let text = page
  for (const [name, make] of Object.entries(sections))
    text = withMade(text, begin(name), `${make(results)}\n`, `A page has lost the marker ${begin(name)}`)
  return text
}

/** Each page that shows these results, with its new text. Paths are relative to the repository. */
export const pagesOf = (results: Results): [file: string, text: string][] =>
  Object.entries(PAGES).map(([file, sections]) => [file, withResults(textOf(ROOT + file), results, sections)])

const RESULTS = `${ROOT}test/bench/results.json`
const PLOTS = `${ROOT}test/bench/plots`

/** What was measured before this run. */
export const loadResults = (): Results => {
  const text = textOf(RESULTS)
  return text ? (JSON.parse(text) as Results) : NOTHING
}

/** Writes the results, the pages and the plots. Called after each part, so an interrupted run keeps its results. */
export const saveResults = (results: Results): void => {
  writeFileSync(RESULTS, `${JSON.stringify(results, undefined, 1)}\n`)
  mkdirSync(PLOTS, { recursive: true })
  for (const [file, svg] of plotsOf(results)) writeFileSync(`${PLOTS}/${file}`, svg)
  for (const [file, text] of pagesOf(results)) writeFileSync(ROOT + file, text)
}
