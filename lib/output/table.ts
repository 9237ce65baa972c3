import { displayWidth, pad, plain, wrap, wrapAfter } from '../util/text.ts'
import type { Layout } from './screen.ts'

export type Table = {
  columns: string[]
  rows: string[][]
  /** Columns that a narrow window may leave out, in this order. */
  optional?: string[]
}

const GAP = 2
/** If the last column would be narrower, each row becomes a block. */
const NARROWEST = 20

/**
 * The lines of a table, with an upper-case header. A table wider than `width` wraps its last column.
 * If that column gets too narrow, each row becomes a block of `COLUMN  value` lines.
 */
export const table = (columns: string[], rows: string[][], width = Number.POSITIVE_INFINITY): string[] => {
  const head = columns.map(column => plain(column).toUpperCase())
  const body = rows.map(row => columns.map((_, i) => plain(row[i] ?? '').replaceAll('\n', ' ')))
  const widths = head.map((_, i) => Math.max(...[head, ...body].map(row => displayWidth(row[i]!))) + GAP)
  const hang = widths.slice(0, -1).reduce((sum, one) => sum + one, 0)
  const room = width - hang
  const aligned = (row: string[]) => {
    const ahead = row.slice(0, -1).map((cell, i) => pad(cell, widths[i]!))
    return wrapAfter(ahead.join(''), row.at(-1)!, width)
  }
  const names = head.slice(1).map(name => `  ${name}`)
  const column = Math.max(0, ...names.map(displayWidth)) + GAP
  const block = ([first = '', ...rest]: string[]) => [
    ...wrap(first, width),
    ...rest.flatMap((cell, i) => wrapAfter(pad(names[i]!, column), cell, width)),
  ]
  const longestWord = Math.max(0, ...body.flatMap(row => row.at(-1)!.split(' ').map(displayWidth)))
  const needed = longestWord <= width - column ? Math.max(NARROWEST, longestWord) : NARROWEST
  const isNarrow = room < Math.min(needed, widths.at(-1)! - GAP)
  const lines = isNarrow ? body.flatMap(block) : [head, ...body].flatMap(aligned)
  return lines.map(line => line.trimEnd())
}

/** An indented table. In a narrow window, optional columns are dropped before rows wrap. */
export const tableLines = (layout: Layout, { columns, rows, optional = [] }: Table): string[] => {
  const lines = table(columns, rows, layout.width - 2)
  const at = optional[0] ? columns.indexOf(optional[0]) : -1
  // More lines than the header and the rows mean that a row was wrapped.
  if (at >= 0 && lines.length > rows.length + 1) {
    const without = (cells: string[]) => cells.filter((_, i) => i !== at)
    return tableLines(layout, {
      columns: without(columns),
      rows: rows.map(without),
      optional: optional.slice(1),
    })
  }
  return lines.map((line, i) => `  ${i ? line : layout.paint.dim(line)}`)
}
