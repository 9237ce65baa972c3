import assert from 'node:assert/strict'
import { test } from 'node:test'
import { plain } from '../../../lib/util/text.ts'
import { slowTest } from '../../simulation/slow.ts'
import { filesIn, textOf } from './docs/files.ts'

// A host or a client chooses the length of its text. So no pattern may take quadratic time.
// Usual cures: an anchor, an upper bound such as {0,64}, or a lookbehind such as (?<!\d) before \d+.

/** These files match only text of this project, or of the operator. */
const TRUSTED = ['lib/ssh/commands.ts', 'lib/template.ts', 'runbooks/etcd/inventory/schema/elsewhere.ts']

const LITERAL =
  /(?<=(?:^|[(,=:[!&|?>]|return) *)\/(?![*/])((?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n[])+)\/([dgimsuy]*)(?=[.,)\]]|$| [:?&|}])/gm

const patternsIn = (text: string): RegExp[] =>
  [...text.replace(/^ *(\/\/|\/?\*).*/gm, '').matchAll(LITERAL)]
    .filter(([, source]) => /[*+]|,\}/.test(source!) && !source!.includes('${'))
    .map(([, source, flags]) => new RegExp(source!, flags))

/** The fixed texts of a pattern, in their order. */
const wordsOf = ({ source }: RegExp): string[] =>
  source
    .replaceAll('\\n', '\n')
    .replace(/\\[dw]/g, '1')
    .replaceAll('\\s', ' ')
    .split(/\\[SWb]|\(\?<?[:=!]|\[[^\]]*\]|\{[\d,]+\}|(?<!\\)[()|*+?^$.]/)
    .map(word => word.replaceAll('\\', ''))
    .filter(Boolean)

/** Processor time in ms. Unlike the clock, it does not depend on other processes. */
const cost = (work: () => unknown) => {
  const before = process.cpuUsage()
  work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

/** Whether the time grows like a square, up to 300 ms. A linear pattern needs about 1 ms for the last length. */
const isQuadratic = (match: (length: number) => unknown): boolean => {
  for (let length = 2000; length <= 128_000; length *= 2) {
    const ms = cost(() => match(length))
    if (ms > 300 && cost(() => match(length)) > 300) return true
    if (ms < 300 * (length / 128_000) ** 2) break
  }
  return false
}

/** Describes a text that makes the pattern slow: a start, a repeated part, and an end. */
const slowText = (pattern: RegExp): string | undefined => {
  const words = wordsOf(pattern)
  const starts = words.flatMap((_, at) => ['', '1'].map(gap => words.slice(0, at + 1).join(gap) + gap))
  const parts = new Set([
    ...' \n1aA-/.="\'#:,',
    'a ',
    '1.',
    ...words,
    ...words.map(word => `${word}=`),
    ...starts,
  ])
  const frames = [['', ''], ...[...new Set(['', ...starts.slice(0, 6)])].map(start => [start, '\r\0'])]
  for (const [start, end] of frames)
    for (const part of parts)
      if (isQuadratic(length => `${start}${part.repeat(length / part.length)}${end}`.replace(pattern, '')))
        return `${JSON.stringify(start)}, then many ${JSON.stringify(part)}`
}

test('the check finds a slow pattern', slowTest(), () => {
  const found = patternsIn(String.raw`[/^\d+%/, text.split(/\d+%/)]`)
  assert.deepEqual(found.map(slowText), [undefined, '"", then many "1"'])
})

test('escape sequences without an end are removed in linear time', () => {
  for (const part of ['\x1b]', '\x1b]0;a', '\x1b[1;', '\x9b1', '\x1b('])
    assert.ok(!isQuadratic(length => plain(part.repeat(length / part.length))), JSON.stringify(part))
})

test('no pattern is slow on a long text', () => {
  const paths = ['lib', 'runbooks'].flatMap(folder => filesIn(folder, /\.ts$/))
  const all = paths
    .filter(path => !TRUSTED.includes(path))
    .flatMap(path => patternsIn(textOf(path)).map(pattern => ({ path, pattern })))
  assert.ok(all.length > 180, `${all.length} patterns`)
  const slow = all.flatMap(({ path, pattern }) => {
    const text = slowText(pattern)
    return text ? `${path}: ${pattern} on ${text}` : []
  })
  assert.equal(slow.join('\n'), '')
})
