import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import {
  begins,
  brokenPairs,
  doneBy,
  ends,
  type Known,
  learn,
  lostIn,
  managedIn,
  type Steps,
  tornIn,
} from '../../../reliability/power/durability.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const folder = (files: Record<string, string>): string => {
  const root = temporaryFolder()
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  return root
}

const known = (...versions: Record<string, string>[]): Known => {
  const all: Known = new Map()
  for (const files of versions) learn(all, managedIn(folder(files)))
  return all
}

test('a managed file that is old, new or not there yet is whole; any other is torn', () => {
  const all = known({ 'etc/etcd/etcd.yaml': 'old' }, { 'etc/etcd/etcd.yaml': 'new' })
  const torn = (files: Record<string, string>) => tornIn(managedIn(folder(files)), all)
  for (const text of ['old', 'new']) assert.deepEqual(torn({ 'etc/etcd/etcd.yaml': text }), [])
  assert.deepEqual(torn({}), [])
  assert.match(torn({ 'etc/etcd/etcd.yaml': 'ne' })[0]!, /neither old nor new/)
  assert.match(torn({ 'etc/etcd/etcd.yaml': '' })[0]!, /is empty/)
  assert.match(torn({ 'etc/etcd/strange': 'x' })[0]!, /nobody has ever seen it/)
})

test('temporary and unmanaged files are ignored', () => {
  const root = folder({ 'etc/etcd/.etcd.yaml.new': 'ha', 'opt/.etcd-3.new/etcd': 'ha', 'var/log/x': 'ha' })
  assert.deepEqual([...managedIn(root)], [])
})

test('the files of a certificate count once its link points to them', () => {
  const root = folder({ 'etc/etcd/ssl/.peer-8b4ecfb6/tls.key': '' })
  assert.deepEqual([...managedIn(root)], [])
  symlinkSync('.peer-8b4ecfb6', join(root, 'etc/etcd/ssl/peer'))
  assert.equal(brokenPairs(root, managedIn(root)).length, 1)
})

test('finished changes must survive a power cut', () => {
  const done = managedIn(folder({ 'etc/etcd/a': '1', 'etc/etcd/b': '1', 'etc/etcd/c': '1' }))
  const found = managedIn(folder({ 'etc/etcd/a': '1', 'etc/etcd/b': '0' }))
  assert.deepEqual(lostIn(found, done).sort(), [
    'etc/etcd/b was done, and its older content is back',
    'etc/etcd/c was done, and its name is gone',
  ])
})

test('files that were scanned during a step do not count as finished', () => {
  const steps: Steps = { underWay: 0, look: undefined }
  const tree = (name: string) => new Map([[name, 'file:1']])
  const end = (name: string, at: number) => ends(steps, tree(name), at)
  begins(steps, 1)
  end('first', 2)
  assert.deepEqual(doneBy(steps.look), tree('first'))
  begins(steps, 3)
  begins(steps, 4)
  end('half of the other', 5)
  assert.deepEqual(doneBy(steps.look), tree('first'))
  end('both', 6)
  assert.deepEqual(doneBy(steps.look), tree('both'))
  begins(steps, 6)
  assert.deepEqual(doneBy(steps.look), tree('first'))
})

test('a link is compared by its target', () => {
  const root = folder({ 'etc/etcd/ssl/x': '' })
  symlinkSync('.server-1', join(root, 'etc/etcd/ssl/server'))
  assert.equal(managedIn(root).get('etc/etcd/ssl/server'), 'link:.server-1')
})

test('a key without its certificate is a broken pair', () => {
  const root = folder({ 'etc/etcd/ssl/.server-1/tls.key': 'x' })
  assert.match(brokenPairs(root, managedIn(root))[0]!, /can't be read/)
})
