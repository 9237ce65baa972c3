import assert from 'node:assert/strict'
import { test } from 'node:test'
import { exitOf, local, machine } from '../../../reliability/inputs/entry.ts'
import { complaintsAbout, sentenceOf, wordsOf } from '../../../reliability/inputs/output.ts'
import { entries } from '../../../reliability/inputs/table.ts'

const numberOf = (id: string) => Number(/^\d+/.exec(id)?.[0])

test('Bad inputs have unique ids, in numeric order', () => {
  const ids = entries.map(({ id }) => id)
  assert.deepEqual(ids, [...new Set(ids)])
  assert.ok(ids.every(id => /^\d+[a-z]?$/.test(id)))
  assert.deepEqual(
    ids,
    ids.toSorted((a, b) => numberOf(a) - numberOf(b) || a.localeCompare(b)),
  )
})

test('By default, a refusal exits with 2 without hosts, and with 5 on hosts', () => {
  assert.equal(exitOf(local('1', '', 'refuse', {})), 2)
  assert.equal(exitOf(local('1', '', 'refuse', { exit: 5 })), 5)
  assert.equal(exitOf(local('1', '', 'warn', {})), 0)
  assert.equal(exitOf(machine('1', '', 'refuse', { arrange: () => {} })), 5)
})

test('A wrong exit code, missing text and a stack trace are all reported', () => {
  const expected = { exit: 2, says: ['hosts.yaml:4:7'] }
  assert.deepEqual(complaintsAbout({ exit: 2, words: 'hosts.yaml:4:7: no' }, expected), [])
  assert.deepEqual(complaintsAbout({ exit: 1, words: 'x\n    at run (/lib/cli.ts:1:2)\n' }, expected), [
    'it ended with 1, not 2',
    'it ended with a stack trace',
    'it did not say “hosts.yaml:4:7”',
  ])
})

test('The text of a run includes its error details, warnings and other output', () => {
  const words = wordsOf({
    exit: 2,
    events: [
      { event: 'warning', message: 'w' },
      { event: 'error', exit: 2, message: 'm', details: { because: 'b', next: 'n' } },
    ],
    stderr: 's',
  })
  assert.equal(words, 'w\nm\nb\nn\ns')
  assert.equal(sentenceOf(words, ['b']), 'b')
  assert.equal(sentenceOf(words, []), 'w')
})
