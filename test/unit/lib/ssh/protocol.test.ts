import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type Incoming, resultReader } from '../../../../lib/ssh/protocol.ts'
import { anyCodePoint } from '../../../simulation/code-points.ts'

const NONCE = 'c0ffee'
type Piece = { code: number; stdout: string; stderr: string }

const wire = ({ code, stdout, stderr }: Piece) =>
  `${stdout}\n@${NONCE} stderr\n${stderr}\n@${NONCE} ${code} 5.00 5.00\n`

const text = fc.oneof(
  fc.string({ unit: anyCodePoint, maxLength: 60 }),
  fc.constantFrom(
    '',
    '\n',
    '\n\n',
    `\n@${NONCE}`,
    `@${NONCE}\n`,
    '@',
    '\n@',
    'a\nb',
    '\n@other 1 0 0\n',
    'é💥',
  ),
)
const piece = fc.record({ code: fc.nat(255), stdout: text, stderr: text }, { noNullPrototype: true })
const pieces = fc.array(piece, { maxLength: 6 })

const feed = (stream: Buffer, cuts: number[]) => {
  const read = resultReader(NONCE)
  const ends = [...new Set(cuts.map(cut => cut % (stream.length + 1)))].sort((a, b) => a - b)
  const found: Incoming[] = []
  let from = 0
  for (const to of [...ends, stream.length]) {
    found.push(...read(stream.subarray(from, to)))
    from = to
  }
  return found
}
const answersOf = (items: Incoming[]) => items.filter(item => 'code' in item)
const atOnce = { remoteMs: 0 }

test('any chunking of a stream gives the same answers', async () => {
  await fc.assert(
    fc.property(pieces, fc.array(fc.nat(), { maxLength: 30 }), (list, cuts) => {
      const stream = Buffer.from(`banner\n@${NONCE} ready 1\n${list.map(wire).join('')}`)
      const found = feed(stream, cuts)
      assert.deepEqual(
        answersOf(found),
        list.map(piece => ({ ...piece, ...atOnce })),
      )
      assert.equal(found.filter(item => 'signal' in item).length, 1)
    }),
    { numRuns: 500 },
  )
})

test('byte by byte, the output shown live is the beginning of the answer, in whole lines', async () => {
  await fc.assert(
    fc.property(text, stdout => {
      const stream = Buffer.from(`\n@${NONCE} ready 1\n${wire({ code: 0, stdout, stderr: '' })}`)
      const found = feed(stream, [...stream.keys()])
      const shown = found.flatMap(item => ('output' in item ? [item.output] : [])).join('\n')
      assert.ok(`\n${stdout}`.replace(/\n+/g, '\n').startsWith(`\n${shown}`.replace(/\n+/g, '\n')), shown)
    }),
  )
})

test('binary output is passed on unchanged, in any chunking', async () => {
  const content = fc.array(
    fc.oneof(
      fc.uint8Array(),
      text.map(one => Buffer.from(one)),
    ),
  )
  await fc.assert(
    fc.property(piece, content, fc.array(fc.nat(), { maxLength: 30 }), (other, parts, cuts) => {
      const own = { ...other, stdout: '' }
      const [before, after] = [`${wire(other)}\n@${NONCE} binary\n`, `@${NONCE}${wire(own)}${wire(other)}`]
      const found = feed(Buffer.concat([Buffer.from(before), ...parts, Buffer.from(after)]), cuts)
      assert.deepEqual(
        Buffer.concat(found.flatMap(item => ('bytes' in item ? [item.bytes] : []))),
        Buffer.concat(parts),
      )
      assert.deepEqual(
        answersOf(found),
        [other, own, other].map(piece => ({ ...piece, ...atOnce })),
      )
    }),
  )
})

test('a whole line of binary output does not wait for more output', () => {
  const read = resultReader(NONCE)
  read(Buffer.from(`\n@${NONCE} binary\n`))
  assert.deepEqual(read(Buffer.from('PUT\n/a@b\n1\n')), [{ bytes: Buffer.from('PUT\n/a@b\n1\n') }])
})

test('a login banner is dropped', () => {
  const read = resultReader(NONCE)
  assert.deepEqual(read(Buffer.from('Welcome!\nLast login: never\n')), [])
  assert.deepEqual(read(Buffer.from(`\n@${NONCE} password ops\n`)), [{ signal: 'password', words: ['ops'] }])
  assert.deepEqual(read(Buffer.from(`noise\n@${NONCE} ready 42\n`)), [{ signal: 'ready', words: ['42'] }])
})

test('lines are shown as they come, before the answer', () => {
  const read = resultReader(NONCE)
  read(Buffer.from(`\n@${NONCE} ready 1\n`))
  assert.deepEqual(read(Buffer.from('fetching\nhalf')), [{ output: 'fetching' }])
  assert.deepEqual(read(Buffer.from(' a line\n')), [{ output: 'half a line' }])
  const answer = { code: 0, stdout: 'fetching\nhalf a line\n', stderr: '', ...atOnce }
  assert.deepEqual(read(Buffer.from(`\n@${NONCE} 0\n`)), [answer])
})

test('a script is timed on the host, to ten milliseconds', () => {
  const read = resultReader(NONCE)
  const told = (line: string) => answersOf(read(Buffer.from(`\n@${NONCE} ${line}\n`)))
  const answer = { code: 0, stdout: '', stderr: '' }
  assert.deepEqual(told('0 99.97 100.04'), [{ ...answer, remoteMs: 70 }])
  assert.deepEqual(told('0'), [{ ...answer, ...atOnce }])
})

test('a long answer in small pieces arrives complete', () => {
  const stdout = 'x'.repeat(16_000_000)
  const stream = Buffer.from(wire({ code: 0, stdout, stderr: '' }))
  const read = resultReader(NONCE)
  const found: Incoming[] = []
  for (let at = 0; at < stream.length; at += 1000) found.push(...read(stream.subarray(at, at + 1000)))
  const [answer] = answersOf(found)
  assert.equal(answer?.stdout.length, stdout.length)
})

test('an answer of 40 MB fails, and the next answer is read', () => {
  const next = { code: 0, stdout: 'next', stderr: '' }
  for (const unit of ['x', `${'x'.repeat(999)}\n`]) {
    const stream = Buffer.from(wire({ ...next, stdout: unit.repeat(40e6 / unit.length) }) + wire(next))
    const cuts = Array.from({ length: 600 }, (_, at) => at * 65_536)
    assert.deepEqual(feed(stream, cuts), [
      { code: 1, stdout: '', stderr: 'the answer is larger than 32 MB' },
      { ...next, remoteMs: 0 },
    ])
  }
})
