import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { unifiedDiff } from '../../../../lib/output/diff.ts'
import { ago, bytes, displayWidth, listed, pad, plain, truncate, wrap } from '../../../../lib/util/text.ts'
import { anyCodePoint } from '../../../simulation/code-points.ts'

test('wide characters take two columns, combining marks none', () => {
  for (const [text, width] of [
    ['etcd', 4],
    ['東京', 4],
    ['e\u0301', 1],
    ['👩‍💻', 2],
    ['● ✓ ✗ – …', 9],
    ['●\u0301 ✓', 3],
  ] as const)
    assert.equal(displayWidth(text), width, text)
})

test('truncated text fits its width, and is marked', async () => {
  assert.equal(truncate('東京都', 4), '東…')
  assert.equal(truncate('etcd', 4), 'etcd')
  const text = fc.string({ unit: 'grapheme' }).map(plain)
  await fc.assert(
    fc.property(text, fc.integer({ min: 0, max: 30 }), (t, n) =>
      assert.ok(displayWidth(truncate(t, n)) <= n),
    ),
  )
})

test('padding counts columns, not characters', () => {
  assert.equal(pad('東', 4), '東  ')
})

test('folding keeps every word and breaks none', async () => {
  const words = fc.array(fc.stringMatching(/^[a-z]{1,12}$/), { minLength: 1 }).map(w => w.join(' '))
  await fc.assert(
    fc.property(words, fc.integer({ min: 5, max: 40 }), (text, width) => {
      const lines = wrap(text, width)
      assert.equal(lines.join(' '), text)
      for (const line of lines) assert.ok(line.length <= width || !line.includes(' '))
    }),
  )
})

test('text from a host can neither move the cursor nor recolour the terminal', async () => {
  assert.equal(plain('\x1b[31mred\x1b[0m\x1b]0;title\x07 \r\b\ta\u202eb'), 'red   ab')
  assert.equal(plain('\x1b[?25l\x1b(B\x9b2J\x1b]8;;https://a\x1b\\link'), 'link')
  await fc.assert(
    fc.property(fc.string({ unit: anyCodePoint }), t =>
      assert.doesNotMatch(plain(t), /[\0-\x09\x0b-\x1f\x7f-\x9f]/),
    ),
  )
})

test('a diff has three lines of context, and marks a missing newline', () => {
  assert.equal(
    unifiedDiff('1\n2\n3\n4\n5\n6\n7\n8\n9\n', '1\n2\n3\n4\nfive\n6\n7\n8\n9\n'),
    '@@ -2,7 +2,7 @@\n 2\n 3\n 4\n-5\n+five\n 6\n 7\n 8\n',
  )
  assert.match(unifiedDiff('', 'a\n'), /^@@ -0,0 \+1.* @@\n\+a\n$/)
  assert.match(unifiedDiff('a', 'a\n'), /\n-a\n\\ No newline at end of file\n\+a\n$/)
  assert.equal(unifiedDiff('a\n', 'a\n'), '')
})

test('sizes, ages and lists are readable', () => {
  for (const [read, ...said] of [
    [bytes, [0, '0 B'], [999, '999 B'], [20_480, '20 kB'], [1_100_000, '1.1 MB'], [2_147_483_648, '2.1 GB']],
    [ago, [5, 'just now'], [61, '1 min ago'], [7_300, '2 h ago'], [90_000, '1 day ago'], [2e5, '2 days ago']],
  ] as const)
    for (const [n, text] of said) assert.equal(read(n), text)
  assert.deepEqual(
    [listed(['a']), listed(['a', 'b']), listed(['a', 'b', 'c'])],
    ['a', 'a and b', 'a, b and c'],
  )
})
