import { Chalk } from 'chalk'
import {
  displayWidth,
  duration,
  pad,
  plain,
  truncate,
  withoutEscapes,
  wrap,
  wrapAfter,
} from '../util/text.ts'
import { type Bar, barLine, barText } from './bar.ts'

/** A place to print: process.stdout, or anything with `write`. */
export type Output = {
  write: (text: string) => unknown
  isTTY?: boolean
  columns?: number
  rows?: number
  /** The output is buffered, so it needs no progress lines. */
  isHeld?: boolean
}

type Environment = Record<string, string | undefined>

/** FORCE_COLOR wins (0 or false means no), then NO_COLOR if not empty (no-color.org), then TERM=dumb. */
export const wantsColor = (stream: Output, env: Environment = process.env): boolean => {
  if (env['FORCE_COLOR'] !== undefined) return !['0', 'false'].includes(env['FORCE_COLOR'])
  return !env['NO_COLOR'] && canRewrite(stream, env)
}

/** Whether lines may be rewritten in place: a terminal that can move its cursor. */
export const canRewrite = (stream: Output, env: Environment = process.env): boolean =>
  stream.isTTY === true && env['TERM'] !== 'dumb'

/** The width of the window. Undefined without a terminal. A pty whose size was never set reports 0. */
export const columnsOf = (stream: Output): number | undefined =>
  stream.isTTY ? stream.columns || 80 : undefined

/** The rows that these lines take in a window, which wraps long lines. */
export const rowsOf = (lines: string[], columns: number): number =>
  lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(displayWidth(plain(line)) / columns)), 0)

const ANSWER_WIDTH = ' yes'.length

/** Wraps a question, and leaves room for its answer. */
export const questionLines = (question: string, columns: number): string[] =>
  wrap(plain(question).trimEnd(), columns - ANSWER_WIDTH)

/** Longer lines are hard to read, even in a wide window. */
const WIDEST = 93

/** Colours and column widths. `columns` is undefined without a terminal. Colour never carries meaning alone. */
export const layout = (columns: number | undefined, color: boolean, verbose: boolean) => {
  const total = Math.min(WIDEST, Math.max(40, columns ?? WIDEST))
  // Narrow windows count hosts instead of naming them.
  const where = total < 72 ? 10 : 20
  const time = 7
  return {
    paint: new Chalk({ level: color ? 1 : 0 }),
    /** Columns for running text. Infinity without a terminal, because logs are not wrapped. */
    width: columns === undefined ? Number.POSITIVE_INFINITY : Math.max(40, columns),
    /** Columns of a step's title, its hosts and its time, gaps included. */
    title: total - 4 - where - time,
    where,
    time,
    verbose,
  }
}
export type Layout = ReturnType<typeof layout>

/** Erases the region that was drawn last. */
let eraseRegion = () => {}
let isRegionWriting = false
/** The text after the last newline of all other output, such as a prompt or zx's spinner. */
let openLine = ''

/** Lets a script print to these streams. Its output erases the region, which returns when the line has ended. */
export const shareScreen = (streams: Output[]): void => {
  for (const stream of streams) {
    const write: (...words: [string, ...unknown[]]) => unknown = stream.write.bind(stream)
    stream.write = (text, ...more) => {
      // zx's spinner also draws into a log.
      if (!canRewrite(stream)) return /^[^\n]*\r$/.test(text) || write(text, ...more)
      if (!isRegionWriting) {
        eraseRegion()
        if (openLine.endsWith('\r') && !String(text).startsWith('\n')) write('\x1b[K')
        const visible = withoutEscapes(String(text))
        if (visible) openLine = visible.slice(visible.lastIndexOf('\n') + 1).replace(/^ *\r$/, '')
      }
      return write(text, ...more)
    }
  }
}

/**
 * The lines below the last printed one that are rewritten in place. The cursor is never hidden and no newline ends them,
 * so that a killed process leaves a usable terminal.
 */
export const region = (stream: Output) => {
  let shown: string[] = []
  const columns = () => Math.max(20, stream.columns || 80)
  const write = (text: string) => {
    isRegionWriting = true
    stream.write(text)
    isRegionWriting = false
  }
  const erase = () => {
    if (!shown.length) return
    // A resized window rewraps the lines.
    const rows = rowsOf(shown, columns())
    shown = []
    write(`\r${rows > 1 ? `\x1b[${rows - 1}A` : ''}\x1b[J`)
  }
  return {
    erase,
    /** Replaces what is shown. Lines are cut before the last column, after which some terminals wrap. */
    draw: (lines: string[], width = columns() - 1) => {
      if (openLine) return
      erase()
      eraseRegion = erase
      const bare = lines.map(line => withoutEscapes(line))
      shown = bare.map(line => truncate(line, width))
      while (shown.length > 1 && rowsOf(shown, columns()) > (stream.rows ?? 24) - 2) shown.pop()
      write(shown.map((cut, at) => (cut === bare[at] ? lines[at] : cut)).join('\n'))
    },
  }
}

const FRAMES = ['⠋', '⠙', '⠹', '⠸', '⠼', '⠴', '⠦', '⠧', '⠇', '⠏']
const TICK = 120
/** Milliseconds between progress lines in a log. */
const REMIND = 30_000
const MOST_HOSTS = 8
/** Milliseconds without a `progress` event, after which a bar shows a rate of 0. */
const STALLED = 15_000

/** Shows the running step, and the last line and the bar of each host: in place on a terminal, or now and then in a log. */
export const liveLines = (stream: Output, rewrites: boolean, layout: () => Layout) => {
  const area = region(stream)
  let running: { title: string; since: number; lastLines: Map<string, string> } | undefined
  let timer: NodeJS.Timeout | undefined
  let frame = 0
  let pausedAt: number | undefined
  const bars = new Map<string, Bar & { updated: number }>()
  const currentBars = () =>
    [...bars]
      .map(([host, bar]) => ({
        ...bar,
        host,
        ...(Date.now() - bar.updated > STALLED && { bytesPerSecond: 0 }),
      }))
      .sort((a, b) => a.host.localeCompare(b.host))
  const draw = () => {
    if (!running || !rewrites || pausedAt !== undefined) return
    const { paint } = layout()
    const room = Math.max(20, stream.columns || 80) - 1
    const time = ` ${duration(Date.now() - running.since)}`
    const lastLines = [...running.lastLines].slice(-MOST_HOSTS)
    const names = Math.max(0, ...[...lastLines, ...bars].map(([host]) => host.length))
    const labels = Math.max(0, ...[...bars.values()].map(({ what }) => what.length))
    area.draw([
      truncate(`  ${FRAMES[frame++ % FRAMES.length]} ${running.title}`, room - time.length) + time,
      ...lastLines.map(([host, line]) => paint.dim(truncate(`      ${pad(host, names)}  ${line}`, room))),
      ...currentBars().map(bar => {
        const head = `      ${pad(bar.host, names)}  ${pad(bar.what, labels)}  `
        return paint.dim(head) + barLine(bar, room - head.length, paint)
      }),
    ])
  }
  const remind = () => {
    if (!running || pausedAt !== undefined) return
    const [host, line] = [...running.lastLines].at(-1) ?? []
    const waited = duration(Date.now() - running.since)
    const text = `still waiting: ${running.title} (${waited})${host ? `   ${host}: ${line}` : ''}`
    stream.write(`${wrapAfter('  … ', text, layout().width).join('\n')}\n`)
    for (const bar of currentBars()) stream.write(`      ${bar.host}: ${barText(bar)}\n`)
  }
  return {
    begin: (title: string) => {
      clearInterval(timer)
      running = { title, since: Date.now(), lastLines: new Map() }
      bars.clear()
      if (stream.isHeld) return
      timer = (rewrites ? setInterval(draw, TICK) : setInterval(remind, REMIND)).unref()
      draw()
    },
    isRunning: () => running !== undefined,
    output: (host: string, line: string) => {
      const text = plain(line).trim()
      if (text) running?.lastLines.set(plain(host), text)
    },
    /** The last line of a finished command is not the reason for a wait. */
    forget: (host: string) => running?.lastLines.delete(plain(host)),
    setBar: (host: string, bar: Bar) => void bars.set(host, { ...bar, updated: Date.now() }),
    removeBars: (prefix: string) => {
      for (const host of bars.keys()) if (host.startsWith(prefix)) bars.delete(host)
    },
    /** Makes room for lines to print, until `show` or the next tick. */
    hide: area.erase,
    show: draw,
    /** Stops the drawing and the time while a question waits. */
    pause: () => {
      pausedAt = Date.now()
    },
    resume: () => {
      if (running && pausedAt !== undefined) running.since += Date.now() - pausedAt
      pausedAt = undefined
    },
    end: () => {
      clearInterval(timer)
      running = undefined
      area.erase()
    },
  }
}
