import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Chalk } from 'chalk'
import type { Problem } from '../../../../lib/errors/problem.ts'
import type { Layout } from '../../../../lib/output/screen.ts'
import { tableLines } from '../../../../lib/output/table.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { findById } from '../../../../runbooks/etcd/backup/catalog.ts'
import type { Manifest } from '../../../../runbooks/etcd/backup/manifest.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { lose, stopAll } from '../../promises/fixture.ts'
import { restorable } from './restorable.ts'

type World = ReturnType<typeof restorable>
const LATEST = ['--snapshot', 'latest']

/** Puts a backup on a member or on this machine. The running cluster has id 1 and revision 7. */
const backup = (w: World, place: string, minute: number, more: Partial<Manifest>) => {
  const directory = place === 'local' ? w.cluster.backup.fetchTo : undefined
  const snapshot = snapshotOf(minute, { clusterId: '1', ...more }, directory)
  if (!directory) w.addBackup(place, snapshot)
  return snapshot.manifest
}
/** Expects a refusal that changes nothing. Returns the options of the last command in its advice. */
const advice = async (w: World, words: string[]) => {
  w.log.length = 0
  const problem = (await w.restore(words).catch(error => error)) as Problem
  assert.deepEqual([problem.exit, w.log], [5, []])
  return adviceText(problem.details.next).split('09-restore.ts ').at(-1)!.split(' ')
}

for (const [accident, happen] of [
  ['a write', (w: World) => w.writes++],
  ['an outage', stopAll],
] as const)
  test(`after ${accident}, the same restore is refused instead of reported as done`, async () => {
    const w = restorable()
    const { file } = backup(w, 'etcd1', 20, {})
    await w.restore(LATEST)
    happen(w)
    assert.deepEqual(await advice(w, LATEST), ['--snapshot', file, '--again'])
    const byPath = ['--snapshot', join(w.cluster.backup.fetchTo, file)]
    assert.deepEqual(await advice(w, byPath), [...byPath, '--again'])
  })

test('latest skips the newer backup of a partitioned member, and the question shows the difference', async () => {
  const w = restorable()
  const good = backup(w, 'etcd1', 20, { revision: 6, keys: 5 })
  backup(w, 'etcd3', 21, { revision: 4, keys: 3 })
  w.keys = 0
  await w.restore(LATEST)
  assert.ok(w.holds(good))
  assert.match(w.asked.join(), /10:20 UTC, revision 6, 5 keys.*revision 7, 0 keys.*\+5 keys, -1 revision\./s)
  // The revision after the restore is not the snapshot's.
  assert.match(w.asked.join(), /The snapshot compared to now: \+5 keys/)
  assert.match(JSON.stringify(w.events), /"afterwards","1000000\d+".*the restore bumps the revision/)
})

for (const isDown of [false, true])
  test(`latest ignores a former cluster while the current one is ${isDown ? 'down' : 'up'}`, async () => {
    const w = restorable()
    for (const minute of isDown ? [20, 22] : [22])
      backup(w, 'etcd3', minute, { clusterId: 'f', revision: 900 })
    const good = backup(w, 'etcd1', 21, {})
    if (isDown) stopAll(w)
    await w.restore(LATEST)
    assert.ok(w.holds(good))
  })

for (const [reason, place, latest] of [
  ['lost most keys', 'etcd1', { revision: 6, keys: 4 }],
  ['lost a key and equals the running cluster', 'etcd1', { revision: 7, keys: 9 }],
  ['is behind a backup on this machine', 'local', { revision: 4, keys: 10 }],
] as const)
  test(`latest is refused if it ${reason}, and the advice restores the good backup`, async () => {
    const w = restorable()
    const good = backup(w, place, 20, { keys: 10 })
    backup(w, 'etcd2', 21, latest)
    await w.restore(await advice(w, LATEST))
    assert.ok(w.holds(good))
    assert.equal(w.asked.length, 1)
  })

test('the list shows backups on members and on this machine, also with a member unreachable', async () => {
  const w = restorable()
  const local = backup(w, 'local', 20, {})
  const remote = backup(w, 'etcd2', 21, { revision: 6, keys: 10 })
  w.switchOff('etcd3')
  await w.restore(['--snapshot', 'list'])
  assert.deepEqual([w.log, w.asked], [[], []])
  assert.deepEqual(
    w.events.flatMap(event => (event.event === 'table' ? event.rows : [])),
    [
      [remote.file, '2026-11-21 10:21 UTC', '6', '10', 'etcd2', '1', '+7 keys, -1 revision'],
      [local.file, '2026-11-21 10:20 UTC', '5', 'unknown', 'local', '1', '-2 revisions'],
    ],
  )
  assert.match(JSON.stringify(w.events), /etcd3 is unreachable, so its backups are not listed/)
  const table = w.events.find(event => event.event === 'table')!
  assert.match(
    tableLines({ width: 80, paint: new Chalk({ level: 0 }) } as Layout, table)[0]!,
    /NAME +SAVED +COMPARED TO NOW$/,
  )
})

test('an unknown backup name restores nothing', async () => {
  const w = restorable()
  backup(w, 'etcd2', 21, {})
  await assert.rejects(w.restore(['--snapshot', 'demo-etcd1-20200101T000000Z.db']), /There is no backup/)
  assert.deepEqual(w.log, [])
})

test(
  'a name with two checksums is refused, and the ID from the list selects a backup',
  slowTest(),
  async () => {
    const w = restorable()
    const good = backup(w, 'etcd2', 20, {})
    backup(w, 'etcd1', 21, { file: good.file })
    for (const name of [good.file, 'latest'])
      assert.deepEqual(await advice(w, ['--snapshot', name]), ['--snapshot', 'list'])
    await w.restore(['--snapshot', 'list'])
    const rows = w.events.flatMap(event => (event.event === 'table' ? event.rows : []))
    assert.equal(rows.length, 2)
    await w.restore(['--snapshot', rows.find(row => row.includes('etcd2'))![0]!.split(' ID ')[1]!])
    assert.ok(w.holds(good))
  },
)

test('latest is refused if a former cluster on a member has accepted writes since the restore', async () => {
  const w = restorable()
  backup(w, 'etcd3', 20, { clusterId: 'f', revision: 900 })
  const restored = backup(w, 'etcd1', 21, {})
  backup(w, 'etcd3', 22, { clusterId: 'f', revision: 901 })
  stopAll(w)
  assert.deepEqual(await advice(w, LATEST), ['--snapshot', restored.file])
})

test('an ID that two checksums share is refused, and the whole ID selects a backup', async () => {
  const w = restorable()
  const good = backup(w, 'local', 20, {})
  const id = good.sha256.slice(0, 16)
  const forged = snapshotOf(21, { clusterId: '1' })
  w.addBackup('etcd3', { ...forged, manifest: { ...forged.manifest, sha256: id.padEnd(64, '0') } })
  await assert.rejects(w.restore(['--snapshot', id]), { exit: 5, message: /different checksums have the ID/ })
  assert.deepEqual(w.log, [])
  await w.restore(['--snapshot', good.sha256])
  assert.ok(w.holds(good))
})

test('a member cannot claim the ID of a copy in restic or on this machine', () => {
  const [good, forged] = [snapshotOf(20).manifest, snapshotOf(21).manifest]
  const claim = (sha256: string) => ({ member: {} as Host, manifest: { ...forged, sha256 } })
  const [local, copy] = [{ manifest: good }, { manifest: good, resticId: 'c'.repeat(64) }]
  const all = [claim(copy.resticId), claim(good.sha256), local, copy]
  assert.equal(findById(copy.resticId, all), copy)
  assert.equal(findById(good.sha256, all), local)
  assert.throws(() => findById('cccccccc', all), { exit: 5 })
})

test('the question says that old machines must stay off, but only if a member is empty', async () => {
  for (const empty of [[], ['etcd2', 'etcd3']]) {
    const w = restorable()
    backup(w, 'etcd1', 20, {})
    lose(w, ...empty)
    await w.restore(LATEST)
    assert.equal(
      /lost machines of (.*), those must stay off/.exec(w.asked.join())?.[1],
      empty.join(', ') || undefined,
    )
  }
})
