import { isNode, LineCounter } from 'yaml'
import { type Problem, usage, warning } from '../../../lib/errors/problem.ts'

/** Offsets in the inventory's text. The end is exclusive. */
type Range = [start: number, end: number]

/** An inventory that is being read. */
export type InventorySource = {
  /** The file name for messages. */
  name: string
  directory: string
  text: string
  lines: LineCounter
  /** The positions of keys and scalar values, by `pathKey`. */
  ranges: Map<string, { key: Range; value: Range }>
  errors: { range: Range; message: string }[]
}

// Control characters from the file must not reach the terminal.
const withoutControls = (text: string) =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, c => (c === '\t' ? ' ' : '·'))

// The inventory refuses passwords, but its error must not print them. The stars keep the columns of the carets.
const PASSWORD_IN_URL = /(:\/\/[^\s/:@]{0,99}:)(\S{1,999})(?=@)/g
const PASSWORD_KEY = /((?:password|passphrase|_pass)["']?: ?)((?:"[^"]*"|'[^']*')?[^,}]*)/gi
const hide = (text: string, pattern: RegExp) =>
  text.replace(pattern, (_, start: string, secret: string) => start + '*'.repeat(secret.length))

const sanitize = (text: string) => hide(withoutControls(text), PASSWORD_IN_URL)

/** A value for a message: in backticks, and at most 60 characters. */
export const quoted = (value: unknown): string => {
  const text = hide(sanitize(String(value)), PASSWORD_KEY)
  return `\`${text.length > 60 ? `${text.slice(0, 60)}…` : text}\``
}

/** The keys that lead to a value. A number is a list index. */
export type Path = (string | number)[]

/** The name of a path in messages: `etcd2`, `etcd.clientPort`, `cluster demo`. */
export const label = (path: Path): string => {
  const keys = path.filter(part => typeof part === 'string')
  const [top, cluster, first, ...rest] = keys
  if (!top) return 'the inventory'
  if (top !== 'clusters' && cluster) return keys.join('.')
  if (!first) return cluster ? `cluster ${cluster}` : `\`${top}\``
  return (/^(members|loadBalancers)$/.test(first) && rest.length ? rest : [first, ...rest]).join('.')
}

/** The key of a path in `InventorySource.ranges`. */
export const pathKey = (path: Path) => path.join('\0')

/** The position of a YAML node. */
export const rangeOf = (node: unknown): Range => {
  const [start, end] = (isNode(node) && node.range) || [0, 1]
  return [start, end]
}

export type Location = {
  source: InventorySource
  path: Path
  /** The keys of the nearest section around the value. */
  outerKeys?: KnownKeys
}
/** The type of a value. A section also has its keys. */
export type Readable = { read: (value: unknown, location: Location) => unknown; keys?: KnownKeys }
export type KnownKeys = Record<string, { type: Readable }>

/** Whether the file sets a key. Otherwise its value is a default. */
export const has = ({ source, path }: Location): boolean => source.ranges.has(pathKey(path))

/** Whether the file has this value, or its key, in quotes. In a short form, the value of the parent counts. */
export const isQuoted = (location: Location, part: 'key' | 'value' = 'value'): boolean =>
  /["']/.test(location.source.text.charAt(rangeAt(location, part)[0]))

/** The position of a key or its value. A missing key gets the position of its parent. */
const rangeAt = ({ source, path }: Location, part: 'key' | 'value'): Range =>
  source.ranges.get(pathKey(path))?.[part] ??
  (path.length ? rangeAt({ source, path: path.slice(0, -1) }, part) : [0, 1])

/** Records an error at a value, or at its key. */
export const addError = (location: Location, message: string, part: 'key' | 'value' = 'value') =>
  void location.source.errors.push({ range: rangeAt(location, part), message })

/** Line and column of an offset, counted from 1. */
export const position = ({ lines }: InventorySource, offset: number): [line: number, column: number] => {
  const { line, col } = lines.linePos(offset)
  return [line, col]
}

/** The start of reading a text. */
export const sourceOf = (name: string, directory: string, text: string): InventorySource => {
  const lines = new LineCounter()
  for (const { index } of text.matchAll(/^|(?<=\n)/g)) lines.addNewLine(index)
  return { name, directory, text, lines, ranges: new Map(), errors: [] }
}

/** `hosts.yaml:7:9: …`, which editors and terminals show as a link. */
const withPosition = (source: InventorySource, start: number, message: string): string =>
  `${source.name}:${position(source, start).join(':')}: ${sanitize(message)}`

/** A warning with its file, line and column. */
export const warningAt = (location: Location, message: string, brief?: string): Problem =>
  warning(withPosition(location.source, rangeAt(location, 'value')[0], message), {
    brief: brief ?? sanitize(message),
    kind: brief && 'brief',
  })

/** With its line number and two `…`, a quoted line has at most 80 columns. */
const WIDTH = 71
/** Characters before the error that a long line keeps. */
const CONTEXT = 30

/** Two lines of the file, with carets below the error. Long lines are cut at spaces, if they have any. */
const excerpt = (source: InventorySource, [start, end]: Range): string[] => {
  const [line, column] = position(source, start)
  const lines = source.text.split(/\r?\n/, line)
  const [last, at] = [sanitize(lines.at(-1)!), column - 1]
  const isInView = Math.min(at + end - start, last.length) <= WIDTH || at <= CONTEXT
  const from = isInView ? 0 : at - CONTEXT + last.slice(at - CONTEXT, at).indexOf(' ') + 1
  const numbered = (number: number) => {
    const rest = hide(sanitize(lines[number - 1]!), PASSWORD_KEY).slice(from)
    const cut = rest.length > WIDTH ? `${rest.slice(0, WIDTH + 1).replace(/ \S{0,20}$|.$/, '')}…` : rest
    return `${String(number).padStart(4)} | ${from && rest ? '…' : ''}${cut}`.trimEnd()
  }
  const indent = at - from + (from ? 1 : 0)
  const carets = Math.min(end - start, last.length - at, WIDTH - at + from)
  return [
    ...(line > 1 ? [numbered(line - 1)] : []),
    numbered(line),
    `     | ${' '.repeat(indent)}${'^'.repeat(Math.max(1, carets))}`,
  ]
}

const MAX_ERRORS = 10

/** @throws Problem exit 2 with the first errors in the order of the file, if there are errors */
export const throwIfInvalid = (source: InventorySource): void => {
  const sorted = source.errors.toSorted((a, b) => a.range[0] - b.range[0])
  const distinct = [...new Map(sorted.map(one => [`${one.range[0]} ${one.message}`, one])).values()]
  if (!distinct.length) return
  const messages = distinct
    .slice(0, MAX_ERRORS)
    .map(({ range, message }) =>
      [withPosition(source, range[0], message), ...excerpt(source, range)].join('\n'),
    )
  if (distinct.length > MAX_ERRORS) messages.push(`… and ${distinct.length - MAX_ERRORS} more.`)
  throw usage(messages.join('\n'), { state: 'no host was contacted', next: 'see hosts.example.yaml' })
}
