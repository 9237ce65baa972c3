import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lineOf } from '../../../bench/end-state.ts'
import type { Entry } from '../../../reliability/fingerprint.ts'

const names = new Map([
  [0, 'root'],
  [997, 'etcd'],
])
const file = (path: string, content: string, change: Partial<Entry> = {}): Entry => ({
  path,
  kind: 'file',
  mode: 0o644,
  uid: 0,
  gid: 0,
  content: Buffer.from(content),
  ...change,
})

test('settings, modes and owners count as differences, but comments and empty lines do not', () => {
  const one = lineOf(file('/etc/etcd/etcd.yaml', '# by one\nname: a\n\n'), names)
  assert.equal(lineOf(file('/etc/etcd/etcd.yaml', 'name: a\n# by another\n'), names), one)
  assert.notEqual(lineOf(file('/etc/etcd/etcd.yaml', 'name: b\n'), names), one)
  assert.notEqual(lineOf(file('/etc/etcd/etcd.yaml', 'name: a\n', { mode: 0o600 }), names), one)
  assert.match(lineOf(file('/x', '', { uid: 997 }), names) ?? '', /-0644 etcd \/x/)
})

test('linked key pairs are resolved, and manifests are ignored', () => {
  const behind = lineOf(file('/etc/etcd/ssl/.server-12ab/tls.key', 'PRIVATE KEY'), names)
  assert.equal(lineOf(file('/etc/etcd/ssl/server/tls.key', 'PRIVATE KEY'), names), behind)
  const link = { path: '/etc/etcd/ssl/server', kind: 'link', mode: 0o777, uid: 0, gid: 0 } as const
  assert.equal(lineOf({ ...link, content: Buffer.from('.server-12ab') }, names), undefined)
  assert.equal(lineOf(file('/opt/etcd/3.5.30/.manifest', 'x'), names), undefined)
})

test('only private directories are compared', () => {
  const directory: Entry = { path: '/var/lib/etcd', kind: 'directory', mode: 0o755, uid: 997, gid: 997 }
  assert.equal(lineOf(directory, names), undefined)
  assert.match(lineOf({ ...directory, mode: 0o700 }, names) ?? '', /d0700 etcd \/var\/lib\/etcd/)
})
