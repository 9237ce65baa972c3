import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { hasChanged } from '../../../../../../runbooks/status.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { demo, type Hosts, NO_SSH, statusWith } from './fixture.ts'

const RESTIC = '/var/lib/etcd-backup-copy/copied'
const COMMAND = '/var/backups/etcd/demo/.copied'
const at = (hour: number) => `2026-11-21T0${hour}:00:00Z`
const record = (path: string, hour: number) => ({
  texts: { [path]: JSON.stringify(snapshotOf(1, { at: at(hour) }).manifest) },
})
const withBackup = (backup: object): ClusterSpec => ({ ...demo, backup: { ...demo.backup, ...backup } })

/** An inventory whose backup.fetchTo has one backup. */
const fetched = (fields: object, length?: number) => {
  const fetchTo = temporaryFolder()
  const { bytes, manifest } = snapshotOf(1, { at: at(6), address: '10.0.0.11', ...fields })
  writeFileSync(join(fetchTo, manifest.file), bytes.subarray(0, length))
  writeFileSync(join(fetchTo, manifest.file.replace(/db$/, 'json')), JSON.stringify(manifest))
  return withBackup({ fetchTo })
}

const NO = 'No backup is off the members'
const UNKNOWN = 'No backup is known to be off the members'
const CASES: [string, Hosts, ClusterSpec, string][] = [
  ['the quick start', {}, demo, NO],
  ['restic', { etcd2: record(RESTIC, 7) }, demo, 'A backup is off the members: in restic, from 2 h ago'],
  [
    'the newest of two copies',
    { etcd1: record(RESTIC, 2), etcd2: record(COMMAND, 7), etcd3: NO_SSH },
    demo,
    'A backup is off the members: by backup.copy, from 2 h ago',
  ],
  ['a fetched backup', {}, fetched({}), 'A backup is off the members: on this machine, from 3 h ago'],
  ['a truncated backup', {}, fetched({}, 10), NO],
  ['the backup of a lab with the same name', {}, fetched({ address: '10.9.9.9', clusterId: 'abc' }), NO],
  ['backup.copy that has never worked', {}, withBackup({ copy: 'false' }), UNKNOWN],
  ['an unreachable member', { etcd3: NO_SSH }, demo, UNKNOWN],
  ['an unreadable backup.fetchTo', {}, withBackup({ fetchTo: import.meta.filename }), UNKNOWN],
]
for (const [title, hosts, spec, sentence] of CASES)
  test(`the last sentence of status with ${title}`, async () => {
    const { summary, offMembers } = await statusWith(hosts, spec)
    assert.equal(summary.split('. ').at(-1), sentence)
    assert.equal(offMembers.state, { [NO]: 'no', [UNKNOWN]: 'unknown' }[sentence] ?? 'yes')
  })

test('a cluster without such a backup stays healthy', async () => {
  assert.equal((await statusWith({})).health, 'healthy')
})

test('--watch ignores the age of the copy', slowTest(), async () => {
  const [none, old, fresh] = await Promise.all(
    [{}, record(RESTIC, 2), record(RESTIC, 7)].map(etcd1 => statusWith({ etcd1 })),
  )
  assert.deepEqual([hasChanged(none!, old!), hasChanged(old!, fresh!)], [true, false])
})
