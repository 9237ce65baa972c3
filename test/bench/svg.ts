/** Width of every plot, in the units of its view box. */
const WIDTH = 720

// Colours for light and dark themes.
const STYLE = `
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
.quiet { fill: #59636e }
.rule { stroke: #d1d9e0 }
.c0 { fill: #0969da; stroke: #0969da } .c1 { fill: #8c959f; stroke: #8c959f } .c2 { fill: #bc4c00; stroke: #bc4c00 }
.c3 { fill: #2da44e; stroke: #2da44e } .c4 { fill: #a371f7; stroke: #a371f7 }
.line { fill: none; stroke-width: 2 }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc }
  .quiet { fill: #9198a1 }
  .rule { stroke: #3d444d }
  .c0 { fill: #4493f8; stroke: #4493f8 } .c1 { fill: #7d8590; stroke: #7d8590 } .c2 { fill: #db6d28; stroke: #db6d28 }
}`

/** Escapes text for XML. */
export const escaped = (text: string): string => text.replace(/[&<>"]/g, sign => `&#${sign.charCodeAt(0)};`)

/** An SVG text element. */
const label = (x: number, y: number, text: string, look = '', anchor = 'start'): string =>
  `<text x="${x}" y="${y}"${look && ` class="${look}"`}${anchor === 'start' ? '' : ` text-anchor="${anchor}"`}>${escaped(text)}</text>`

/** An SVG document with an accessible title. */
const frame = (title: string, height: number, parts: string[]): string =>
  [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="${escaped(title)}">`,
    `<style>${STYLE}\n</style>`,
    label(0, 16, title),
    ...parts,
    '</svg>\n',
  ].join('\n')

/** Formats a duration: `10 ms`, `0.27 s`, `26.5 s`. */
export const formatDuration = (ms: number): string =>
  ms < 100
    ? `${Math.round(ms)} ms`
    : ms < 10_000
      ? `${(ms / 1000).toFixed(2)} s`
      : `${(ms / 1000).toFixed(1)} s`

/** One bar: ms; the darker part of it is `part` of that. */
type Bar = { name: string; ms: number; ours?: boolean }

const ROW = 28
const LEFT = 250
const RIGHT = 90

/** A horizontal bar chart. */
export const bars = (title: string, rows: Bar[]): string => {
  const longest = Math.max(...rows.map(({ ms }) => ms))
  const parts = rows.flatMap(({ name, ms, ours }, at) => {
    const y = 32 + at * ROW
    const width = Math.max(1, Math.round(((WIDTH - LEFT - RIGHT) * ms) / longest))
    return [
      label(LEFT - 10, y + 15, name, '', 'end'),
      `<rect x="${LEFT}" y="${y}" width="${width}" height="20" rx="2" class="${ours ? 'c0' : 'c1'}"/>`,
      label(LEFT + width + 8, y + 15, formatDuration(ms), 'quiet'),
    ]
  })
  return frame(title, 40 + rows.length * ROW, parts)
}

/** Points in the order of x. */
export type Line = { name: string; points: (readonly [x: number, y: number])[] }

const HEIGHT = 320
const PLOT = { left: 64, right: WIDTH - 16, top: 56, bottom: HEIGHT - 40 }

/** A grid step of 1, 2, 2.5 or 5 times a power of ten. */
const niceStep = (most: number, rules: number): number => {
  const rough = most / rules
  const power = 10 ** Math.floor(Math.log10(rough))
  return power * ([1, 2, 2.5, 5, 10].find(step => step * power >= rough) ?? 10)
}

/** A line chart with both axes from zero. `ticks` are the labelled x values. */
export const lines = (title: string, x: string, y: string, ticks: number[], all: Line[]): string => {
  const points = all.flatMap(({ points }) => points)
  const step = niceStep(Math.max(...points.map(point => point[1])), 4)
  const mostY = step * Math.ceil(Math.max(...points.map(point => point[1])) / step)
  const mostX = Math.max(...ticks)
  const atX = (value: number) => Math.round(PLOT.left + ((PLOT.right - PLOT.left) * value) / mostX)
  const atY = (value: number) => Math.round(PLOT.bottom - ((PLOT.bottom - PLOT.top) * value) / mostY)
  const rules = Array.from({ length: Math.round(mostY / step) + 1 }, (_, at) => at * step)
  // A character is about 7 units wide.
  const legendX = (at: number) =>
    all.slice(0, at).reduce((x, { name }) => x + 36 + 7 * name.length, PLOT.left + 90)
  return frame(title, HEIGHT, [
    ...rules.flatMap(value => [
      `<line x1="${PLOT.left}" x2="${PLOT.right}" y1="${atY(value)}" y2="${atY(value)}" class="rule"/>`,
      label(PLOT.left - 8, atY(value) + 4, String(Number(value.toPrecision(3))), 'quiet', 'end'),
    ]),
    ...ticks.map(value => label(atX(value), PLOT.bottom + 18, String(value), 'quiet', 'middle')),
    label(PLOT.right, HEIGHT - 6, x, 'quiet', 'end'),
    label(PLOT.left, PLOT.top - 8, y, 'quiet'),
    ...all.flatMap(({ name, points }, at) => [
      `<polyline class="line c${at}" style="fill: none" points="${points.map(point => `${atX(point[0])},${atY(point[1])}`).join(' ')}"/>`,
      ...points.map(point => `<circle cx="${atX(point[0])}" cy="${atY(point[1])}" r="3" class="c${at}"/>`),
      `<rect x="${legendX(at)}" y="${PLOT.top - 19}" width="12" height="12" class="c${at}"/>`,
      label(legendX(at) + 18, PLOT.top - 8, name),
    ]),
  ])
}
