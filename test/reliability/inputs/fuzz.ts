import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import { example } from '../../docs/inventory-example.ts'
import { usageError } from '../../simulation/inventory.ts'
import type { Case } from '../case.ts'

/** The example with every key set. */
const BASE = example()
  .replace(/^\s*# .*\n/gm, '')
  .replace(/^( *)#(?=\w+:)/gm, '$1')
const LINES = BASE.split('\n')

const PUNCTUATION = [
  '{',
  '}',
  '[',
  ']',
  ':',
  ': ',
  '- ',
  '? ',
  '*a',
  '&a ',
  '!!x ',
  '"',
  "'",
  '#',
  '|\n',
  '>',
]
const SPACES = ['\t', '\n', '\r\n', '    ', '---\n', '...\n', '%YAML 1.1\n', '<<: ']
const WORDS = ['__proto__', 'constructor', 'null', '~', '.inf', '0x10', '-', '010', '::1', '3.10', 'true']
const ODD = ['\u0000', '\u001b[31m', '\u202e', '\u2028', '\ud800', '\u043e', '10.0.0.11']

const token = fc.oneof(
  fc.constantFrom(...PUNCTUATION, ...SPACES, ...WORDS, ...ODD),
  fc.string({ unit: 'binary', maxLength: 8 }),
)

const edit = fc.record({
  at: fc.nat(BASE.length),
  cut: fc.oneof(fc.constant(0), fc.nat(30)),
  insert: token,
})

const edited = fc
  .array(edit, { minLength: 1, maxLength: 4 })
  .map(edits =>
    edits.reduce((text, { at, cut, insert }) => text.slice(0, at) + insert + text.slice(at + cut), BASE),
  )

const shuffled = fc.array(fc.constantFrom(...LINES), { maxLength: 40 }).map(lines => lines.join('\n'))

const value: fc.Arbitrary<unknown> = fc.letrec(tie => ({
  value: fc.oneof(
    { depthSize: 'small' },
    fc.constantFrom(null, true, 0, -1, 2379.5, 1e300, '', 'x', '10.0.0.9', '3.6.14', '/srv/x', '~/x'),
    fc.string({ unit: 'binary', maxLength: 20 }),
    fc.nat(60).map(depth =>
      Array(depth)
        .fill(0)
        .reduce<unknown>(inner => [inner], 'deep'),
    ),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('version', 'address', 'config', '__proto__', 'x'), tie('value'), {
      maxKeys: 3,
    }),
  ),
})).value

const KEY_LINES = LINES.map((line, n) => ({ n, key: /^( *\w+:)/.exec(line)?.[1] })).filter(({ key }) => key)

const wrongValue = fc.tuple(fc.constantFrom(...KEY_LINES), value).map(([{ n, key }, any]) => {
  const indent = /^ */.exec(key!)![0].length
  const next = LINES.findIndex((line, m) => m > n && line !== '' && /^ */.exec(line)![0].length <= indent)
  return [...LINES.slice(0, n), `${key} ${JSON.stringify(any)}`, ...(next < 0 ? [] : LINES.slice(next))].join(
    '\n',
  )
})

const anyBytes: fc.Arbitrary<Buffer> = fc
  .tuple(fc.uint8Array({ maxLength: 60 }), fc.nat(BASE.length), fc.boolean())
  .map(([bytes, at, alone]) =>
    alone
      ? Buffer.from(bytes)
      : Buffer.concat([Buffer.from(BASE.slice(0, at)), bytes, Buffer.from(BASE.slice(at))]),
  )

const INPUTS: [id: string, what: string, runs: number, fc.Arbitrary<string | Buffer>][] = [
  ['inventory 1', 'random edits', 4000, edited],
  ['inventory 2', 'shuffled, missing or repeated lines', 2000, shuffled],
  ['inventory 3', 'a random value at a random key', 4000, wrongValue],
  ['bytes', 'random bytes', 2000, anyBytes],
]

/** A random inventory never causes a stack trace, or control characters on the terminal. */
export const inventoryCases = ({ quick, seed }: { quick: boolean; seed: number }): Case[] =>
  INPUTS.map(([id, what, runs, contents]) => ({
    part: 'inputs',
    id: `fuzz · ${id}`,
    title: `An inventory with ${what} loads, or is refused with file and line`,
    run: async () => {
      const numRuns = quick ? runs * 0.3 : runs
      const folder = mkdtempSync(join(tmpdir(), 'fuzz-'))
      const file = join(folder, 'hosts.yaml')
      const property = fc.property(contents, content => {
        writeFileSync(file, content)
        const error = usageError(() => load(file))
        if (error) assert.match(error, /^\S*hosts\.yaml:\d+:\d+: \S/)
        assert.doesNotMatch(error, /[^\P{Cc}\n]/u)
      })
      try {
        await fc.assert(property, { seed, numRuns })
      } finally {
        rmSync(folder, { recursive: true })
      }
      return { note: `${numRuns.toLocaleString('en')} inventories, seed ${seed}` }
    },
  }))
