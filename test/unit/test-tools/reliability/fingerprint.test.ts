import assert from 'node:assert/strict'
import { test } from 'node:test'
import { counts, describe, difference, type Entry } from '../../../reliability/fingerprint.ts'

const file = (text: string, change: Partial<Entry> = {}): Entry => ({
  path: '/etc/etcd/etcd.yaml',
  kind: 'file',
  mode: 0o640,
  uid: 0,
  gid: 999,
  content: Buffer.from(text),
  ...change,
})

test('another mode, owner, group or content is another line', () => {
  const lines = [
    file('a'),
    file('b'),
    file('a', { mode: 0o644 }),
    file('a', { uid: 1 }),
    file('a', { gid: 0 }),
  ].map(entry => describe(entry, []))
  assert.equal(new Set(lines).size, lines.length)
})

test('values are not masked in binaries', () => {
  const program = (text: string) => file(`\0ELF ${text}`)
  assert.notEqual(describe(program('41001'), ['41001']), describe(program('41002'), ['41002']))
})

test('only values that are unique to the run are masked', () => {
  assert.equal(describe(file('count: 41001'), ['41001']), describe(file('count: 41002'), ['41002']))
  assert.notEqual(describe(file('count: 41001'), ['41002']), describe(file('count: 41002'), ['41002']))
})

test('serial numbers are masked in directory names and links', () => {
  const pair = (serial: string) =>
    describe({ ...file(`.server-${serial}`), path: '/etc/etcd/ssl/server', kind: 'link' }, [])
  assert.equal(pair('e984adc4'), pair('0123beef'))
  const directory = (name: string) =>
    describe({ ...file(''), path: `/etc/etcd/ssl/${name}`, kind: 'directory', content: undefined }, [])
  assert.equal(directory('.peer-e984adc4'), directory('.peer-0123beef'))
  assert.notEqual(directory('.peer-e984adc4'), directory('.peer-e984adc4.new'))
})

test('the record of a restore is compared without its snapshot', () => {
  const note = (sha256: string, bump: number, testbed: string) =>
    describe(file(JSON.stringify({ again: `x ${sha256}.db`, testbed, newCluster: { sha256, bump } })), [])
  assert.equal(note('aa', 1, 'exchanged'), note('bb', 2, 'exchanged'))
  assert.notEqual(note('aa', 1, 'exchanged'), note('aa', 1, 'stopping'))
})

test('the content of a private key is masked', () => {
  const key = (text: string) => describe(file(`-----BEGIN PRIVATE KEY-----\n${text}\n`), [])
  assert.equal(key('a'), key('b'))
  assert.notEqual(key('a'), describe(file('no key'), []))
})

test('data, logs and system state are ignored', () => {
  for (const path of ['/var/log/journal/x', '/var/lib/etcd/etcd1.etcd/member', '/etc/shadow', '/run/x'])
    assert.ok(!counts(path), path)
  for (const path of [
    '/etc/etcd/.etcd.yaml.previous',
    '/var/lib/etcd/etcd1.etcd',
    '/var/lib/etcd/etcd1.etcd.bootstrapping',
    '/opt/etcd/.3.5.30.new/etcd',
    '/var/backups/etcd/demo/.part',
  ])
    assert.ok(counts(path), path)
})

test('a diff shows missing, extra and duplicate lines', () => {
  assert.deepEqual(difference(['a', 'b', 'c'], ['c', 'a', 'a']), ['+ a', '- b'])
  assert.deepEqual(difference(['a', 'b'], ['b', 'a']), [])
})
