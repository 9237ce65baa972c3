/** `1 host`, `3 hosts` */
export const count = (n: number, noun: string): string => `${n} ${noun}${Math.abs(n) === 1 ? '' : 's'}`
export const days = (n: number): string => count(n, 'day')

/** `etcd1`, `etcd1 and etcd2`, `etcd1, etcd2 and etcd3` */
export const listed = (names: string[]): string =>
  names.length < 2 ? (names[0] ?? '') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`

/** Like `listed`, for a list of any length: `a, b, c and 7 more` */
export const listedFew = (names: string[], most = 10): string =>
  listed(names.length > most ? [...names.slice(0, most), `${names.length - most} more`] : names)

/** `etcd1, etcd2` */
export const names = (hosts: readonly { name: string }[]): string => hosts.map(({ name }) => name).join(', ')

/** The lines that are not blank. */
export const linesOf = (text = ''): string[] => text.split('\n').filter(line => line.trim())

/** Replaces line breaks with a space, so that text from a host cannot add lines to a message. */
export const oneLine = (text: string): string => text.replace(/[\r\n]+/g, ' ')

/** The rest of each line that starts with `prefix`. */
export const linesAfter = (text: string | undefined, prefix: string): string[] =>
  linesOf(text).flatMap(line => (line.startsWith(prefix) ? line.slice(prefix.length) : []))

/** Capitalizes a plain first word that is not in `names`, and adds a missing full stop. */
export const sentence = (text: string, names: string[]): string => {
  const started = text
    .trim()
    .replace(/^[a-z]+(?=[,:'’]|\s|$)/, word =>
      names.includes(word) ? word : word[0]!.toUpperCase() + word.slice(1),
    )
  return /[.!?:)]$/.test(started) ? started : `${started}.`
}

/** `0.4 s`, `12 s`, `2m 05s` */
export const duration = (ms: number): string => {
  if (ms < 9_950) return `${(ms / 1000).toFixed(1)} s`
  const seconds = Math.round(ms / 1000)
  if (seconds < 60) return `${seconds} s`
  return `${Math.floor(seconds / 60)}m ${String(seconds % 60).padStart(2, '0')}s`
}

/** A duration, or nothing below 0.1 s. */
export const notable = (ms: number): string => (ms >= 95 ? duration(ms) : '')

/** `just now`, `5 min ago`, `3 h ago`, `2 days ago` */
export const ago = (seconds: number): string => {
  if (seconds < 60) return seconds < -60 ? 'in the future' : 'just now'
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ago`
  return `${days(Math.floor(seconds / 86_400))} ago`
}

/** In decimal units, as etcdctl prints them: `20 kB`, `1.7 GB` */
export const bytes = (n: number): string => {
  const unit = Math.min(4, Math.max(0, Math.floor(Math.log10(n) / 3)))
  const value = n / 1000 ** unit
  return `${value < 10 && unit > 1 ? value.toFixed(1) : Math.round(value)} ${['B', 'kB', 'MB', 'GB', 'TB'][unit]}`
}

/** Removes the escape sequences of ECMA-48. Node's `stripVTControlCharacters` needs quadratic time for many `ESC ]`. */
export const withoutEscapes = (text: string): string =>
  text.replace(/(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b\x9c\n]*[\x07\x9c]?|\x1b[ -/]*[0-~]/g, '')

/**
 * Makes text from a host safe for the terminal. Removes escape sequences and control characters, except newlines.
 * A tab becomes two spaces.
 */
export const plain = (text: string): string =>
  withoutEscapes(text)
    .replaceAll('\t', '  ')
    .replaceAll(/[\0-\x09\x0b-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g, '')

/** Fast path: characters that take exactly one column. */
const NARROW = /^[\x20-\x7e\xa1-\xac\xae-\u02ff\u2010-\u2027\u2500-\u25fc\u2713\u2717]*$/
const WIDE =
  /^[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97f\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}]|^\p{Emoji_Presentation}|\ufe0f/u

const graphemes = (text: string): string[] =>
  Array.from(new Intl.Segmenter('en').segment(text), ({ segment }) => segment)

/** Each grapheme with its width: two columns if it is wide (Unicode UAX #11), none for a mark. */
const characters = (text: string): [character: string, columns: number][] =>
  NARROW.test(text)
    ? [...text].map(letter => [letter, 1])
    : graphemes(text).map(one => [one, WIDE.test(one) ? 2 : /^[\p{Mark}\p{Cf}]+$/u.test(one) ? 0 : 1])

/** Terminal columns of a text without control characters. */
export const displayWidth = (text: string): number =>
  NARROW.test(text) ? text.length : characters(text).reduce((sum, [, columns]) => sum + columns, 0)

/** Cuts a text to `width` columns. A cut text ends with `…`. */
export const truncate = (text: string, width: number): string => {
  if (displayWidth(text) <= width) return text
  let out = ''
  let room = width - 1
  for (const [character, columns] of characters(text)) {
    room -= columns
    if (room < 0) break
    out += character
  }
  return width < 1 ? '' : `${out.trimEnd()}…`
}

/** Pads with spaces to `width` columns; longer text stays as it is. */
export const pad = (text: string, width: number): string =>
  text + ' '.repeat(Math.max(0, width - displayWidth(text)))

/** Breaks at spaces into lines of at most `width` columns; a longer word gets a line of its own, unbroken. */
export const wrap = (text: string, width: number): string[] =>
  text.split('\n').flatMap(line => {
    if (displayWidth(line) <= width) return [line]
    const lines: string[] = []
    for (const [word] of line.matchAll(/(?<! ) *[^ ]+/g)) {
      if (lines.length && displayWidth(lines.at(-1) + word) <= width) lines[lines.length - 1] += word
      else lines.push(word.trimStart())
    }
    return lines
  })

/** Puts `head` before the first line, and indents the other lines to match. */
export const hangingIndent = (head: string, lines: string[]): string[] => {
  const indent = ' '.repeat(displayWidth(plain(head)))
  return lines.map((line, i) => (i ? indent : head) + line)
}

/** Wraps a text to the right of `head`. `width` includes the head. */
export const wrapAfter = (head: string, text: string, width: number): string[] =>
  hangingIndent(head, wrap(text, width - displayWidth(plain(head))))
