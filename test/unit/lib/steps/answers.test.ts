import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  asName,
  asWord,
  INTEGER,
  isPath,
  optional,
  parseJson,
  validAddresses,
  validUrls,
} from '../../../../lib/steps/answers.ts'

test('a path is absolute, normalised, and needs no quotes', () => {
  for (const path of ['/var/lib/etcd', '/etc/etcd/ssl/.server-0a1b', '/srv/a..b', '/-x'])
    assert.ok(isPath(path), path)
  const others = [
    '',
    '/',
    'a',
    '-o/a',
    '../a',
    '/a/../b',
    '/a/..',
    '/./a',
    '/a//b',
    '/a/',
    '/a b',
    '/a\n',
    '/$(a)',
    '/a*',
  ]
  for (const path of [...others, undefined, ['/a']]) assert.ok(!isPath(path), JSON.stringify(path))
})

test('a word is no option and leaves no directory, and a name is also no path and no list', () => {
  for (const [text, word, name] of [
    ['etcd-1.example.com', 'etcd-1.example.com', 'etcd-1.example.com'],
    ['a..b', 'a..b', 'a..b'],
    ['--expression=w x', '?-expression=w?x', '?-expression?w?x'],
    ['../../x', '?/?/x', '????x'],
    ['a=http://b,c', 'a=http://b,c', 'a?http:??b?c'],
    ['$(id)\n', '??id??', '??id??'],
    [{ toString: 1 }, '?', '?'],
  ])
    assert.deepEqual([asWord(text), asName(text)], [word, name])
})

test('a record has only the fields that were checked', () => {
  const form = { size: optional(INTEGER) }
  assert.deepEqual(parseJson('{"size":1,"path":"../x","__proto__":{"a":1}}', form), { size: 1 })
  for (const json of ['{"size":"1"}', '{"size":1', 'null', '7', undefined])
    assert.equal(parseJson(json, form), undefined)
})

test('an address has one spelling, no zone, and no IPv4 inside IPv6', () => {
  const kept = ['10.0.0.1', 'FD00:0::01', 'fd00::1', '::1']
  const dropped = [
    '::1%text',
    '::ffff:127.0.0.9',
    '::ffff:7f00:9',
    '::127.0.0.9',
    '::',
    '0.0.0.0',
    '010.0.0.1',
    'a',
  ]
  assert.deepEqual(validAddresses([...dropped, ...kept]), ['10.0.0.1', 'fd00::1', '::1'])
})

test('a host cannot name any number of addresses or URLs', () => {
  const many = Array.from({ length: 150 }, (_, at) => `10.0.1.${at}`)
  assert.equal(validAddresses(many).length, 8)
  assert.equal(validUrls(many.map(address => `https://${address}:2380`)).length, 16)
})
