import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { goodBackups, listManifests, parseManifest } from '../../../../../runbooks/etcd/backup/manifest.ts'
import { host, manifestAt } from '../../../../simulation/backups.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'

const manifest = (time: string, change = {}) => JSON.stringify(manifestAt(time, change))
const EARLY = '06:25'
const LATE = '07:25'

test('IDs in a manifest are read as strings, because they do not fit into a number', () => {
  const found = parseManifest(manifest(EARLY))
  assert.equal(found?.clusterId, 'cdf818194e3a8c32')
  assert.equal(found?.revision, 1_000_000_401)
})

test('an invalid manifest is ignored', () => {
  const good = manifest(EARLY)
  for (const text of ['', 'null', '[]', '{}', good.slice(0, -2), '7', '"x"'])
    assert.equal(parseManifest(text), undefined)
  for (const change of [
    { clusterId: 1484163906896517 },
    { file: '../../etc/passwd' },
    { file: '../demo-etcd1-20261121T062529Z.db' },
    { revision: 2 ** 53 },
    { restored: 'true' },
    { format: 2 },
    { at: 'yesterday' },
    { sha256: 'A' },
  ])
    assert.equal(parseManifest(manifest(EARLY, change)), undefined, JSON.stringify(change))
})

test('good backups are the test-restored ones, the newest first', () => {
  assert.deepEqual(goodBackups({ name: 'demo' }, ''), [])
  const lines = [manifest(EARLY), '{"format":1,"cut', manifest(LATE), manifest(LATE, { restored: false }), '']
  assert.deepEqual(goodBackups({ name: 'demo' }, lines.join('\n')), [manifestAt(LATE), manifestAt(EARLY)])
})

test('a manifest is listed only if its snapshot exists, and a failed read is marked', () => {
  const { place, directory } = host()
  const list = (folder: string) => {
    const spec = cluster()
    spec.backup.directory = join(place, folder)
    return execFileSync('sh', ['-c', listManifests(spec)], { encoding: 'utf8' })
  }
  assert.deepEqual([list('missing'), list('backups')], ['', ''])
  for (const file of ['a 1.json', 'a 1.db', 'b.json', 'c.json', 'c.db'])
    writeFileSync(join(directory, file), `${file}\n`)
  writeFileSync(join(directory, 'a 1.json'), 'truncated')
  assert.equal(list('backups'), 'snapshot a 1.db\nsnapshot c.db\ntruncated\nc.json\n')

  symlinkSync('loop', join(place, 'loop'))
  symlinkSync('b2.json', join(directory, 'b2.json'))
  writeFileSync(join(directory, 'b2.db'), '')
  assert.equal(list('loop'), 'unread\n')
  assert.match(list('backups'), /\ntruncated\nc.json\n\nunread\n$/)
})
