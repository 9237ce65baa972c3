import { readFileSync, writeFileSync } from 'node:fs'
import type { Stamped } from '../../lib/output/events.ts'
import { terminal } from '../../lib/output/terminal.ts'
import { escaped } from '../bench/svg.ts'
import { ROOT } from '../lab/paths.ts'

// The picture in the README: recorded events of all.ts, replayed through the terminal renderer.

export const PICTURE = `${ROOT}docs/readme/run.svg`
const RECORDING = `${ROOT}docs/readme/run.jsonl`

/** A whole run does not fit on the first screen. */
const SHOWN_STEPS = [
  /^Install etcd/,
  /hardened unit/,
  /data directory/,
  /^Create .* CA/,
  /admin certificates/,
  /^Start etcd/,
  /^Start HAProxy/,
  /backup timer/,
  /test-restore/,
]

const COLUMNS = 84
/** In pixels. */
const CELL = { width: 8, height: 17 }
const MARGIN = 16

/** CSS classes by SGR code. Any other code ends a style. */
const CLASSES: Record<string, string> = { 1: 'bold', 2: 'dim', 32: 'green', 33: 'yellow' }
const STYLE = `
text { font-family: Menlo, Consolas, DejaVu Sans Mono, monospace; font-size: 13.3px; fill: #e6edf3 }
.bold { font-weight: bold } .dim { fill: #9198a1 } .green { fill: #56d364 } .yellow { fill: #e3b341 }
`

/** The events in a JSON Lines file. By default, the events of the picture. */
const readEvents = (file = RECORDING): Stamped[] =>
  readFileSync(file, 'utf8')
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line))

/** Saves an excerpt of the events.jsonl of a first all.ts, with the names of the README, and without local paths. */
export const saveRecording = (file: string): void => {
  const events = readEvents(file)
  const steps = SHOWN_STEPS.map(title => {
    const step = events.find(
      one => one.event === 'step-end' && one.status === 'changed' && title.test(one.title),
    )
    if (!step) throw new Error(`${file} has no changed step that matches ${title}`)
    return { ...step, changes: [] }
  })
  const excerpt = [
    {
      ...events[0],
      by: undefined,
      commits: undefined,
      cluster: 'demo',
      inventory: 'hosts.yaml',
      command: 'npx zx runbooks/all.ts',
    },
    ...steps,
    { ...events.at(-1), record: undefined, next: undefined },
  ]
  const text = excerpt.map(event => `${JSON.stringify(event)}\n`).join('')
  writeFileSync(RECORDING, text.replace(/pki\/[\w-]+/g, 'pki/demo'))
}

/** The terminal output of the recording, with ANSI colors. */
const transcript = (): string => {
  let text = ''
  const write = (part: string) => {
    text += part
  }
  const render = terminal({ stream: { write, isTTY: true, isHeld: true, columns: COLUMNS }, color: true })
  for (const event of readEvents()) {
    if (event.event === 'start') write(`$ ${event.command}   # excerpt of a real run\n`)
    render(event)
  }
  return text.trimEnd()
}

/** Each table cell gets its own position, so that the columns align in any font. */
const svgLine = (line: string, row: number): string => {
  const spans: string[] = []
  let column = 0
  let style: string | undefined
  for (const [text, code] of line.matchAll(/\x1b\[(\d+)m| +|(?: ?[^ \x1b])+/g)) {
    if (code) {
      style = CLASSES[code]
      continue
    }
    const x = MARGIN + column * CELL.width
    if (text.trim()) spans.push(`<tspan x="${x}"${style ? ` class="${style}"` : ''}>${escaped(text)}</tspan>`)
    column += text.length
  }
  return `<text y="${MARGIN / 2 + (row + 1) * CELL.height}">${spans.join('')}</text>`
}

/** The transcript as SVG. */
export const picture = (): string => {
  const lines = transcript().split('\n')
  const width = COLUMNS * CELL.width + 2 * MARGIN
  const height = lines.length * CELL.height + 1.5 * MARGIN
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">
<title>Excerpt of a run of all.ts</title>
<style>${STYLE}</style>
<rect width="100%" height="100%" rx="6" fill="#161b22"/>
${lines.map(svgLine).join('\n')}
</svg>
`
}
