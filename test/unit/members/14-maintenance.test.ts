import assert from 'node:assert/strict'
import { test } from 'node:test'
import { UNIT } from '../../../lib/inventory/paths.ts'
import { running } from '../../../lib/system/systemd.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import { cluster } from '../cluster-spec.ts'
import { killed } from '../kill.ts'
import { simulate } from '../simulation.ts'

const serving = async () => {
  const w = simulate(cluster())
  await w.run(({ members, ensure }) => ensure('Start', members, () => [running(UNIT)]))
  w.log.length = 0
  return w
}

test('without fragmentation, it only shows the sizes', async () => {
  const w = await serving()
  assert.equal(await w.run(maintenance), 0)
  const tables = w.events.flatMap(event => (event.event === 'table' ? event.rows : []))
  assert.deepEqual(
    tables.map(([name]) => name),
    ['etcd1', 'etcd2', 'etcd3'],
  )
})

test('a full cluster is compacted, defragmented with its leader last, and takes writes again, killed anywhere', async () => {
  const whole = await serving()
  whole.fill()
  await whole.run(maintenance)
  const { log } = whole
  assert.deepEqual(
    log.filter(line => line.includes(': etcdctl')).map(line => line.replace(/etcdctl (--\S+ )?/, '')),
    [
      'etcd1: compact 7 --physical',
      'etcd2: defrag',
      'etcd3: defrag',
      'etcd1: move-leader 2',
      'etcd1: defrag',
      'etcd1: alarm disarm',
    ],
  )
  assert.deepEqual(whole.asked.slice(0, 1), [
    'All old revisions are discarded. Defragment etcd2, etcd3, etcd1, one at a time?',
  ])
  assert.equal(await whole.run(maintenance), 0)
  for (let at = 0; at < log.length; at++) {
    const w = await serving()
    w.fill()
    assert.ok(await killed(w, at, () => w.run(maintenance)))
    await w.run(maintenance)
    assert.equal(await w.run(maintenance), 0, `killed after ${at} commands`)
  }
})

test('nothing begins while a member is down', async () => {
  const w = await serving()
  w.fill()
  w.crash('etcd2')
  await assert.rejects(w.run(maintenance), /etcd2 does not serve; this needs every member/)
  assert.deepEqual(w.log, [])
})

test('no member pauses if another member goes down while the question is open', async t => {
  const w = await serving()
  w.fill()
  w.onAsked(() => w.crash('etcd3'))
  let now = Date.now()
  t.mock.method(Date, 'now', () => (now += 60_000))
  await assert.rejects(w.run(maintenance), /etcd3 does not serve/)
  assert.doesNotMatch(w.log.join(), /defrag/)
})

test('the alarm is disarmed although a small database stays half empty, or even grows', async () => {
  const w = await serving()
  Object.assign(w.database, { alarm: true, overhead: 10e6 })
  await w.run(maintenance)
  assert.equal(w.database.alarm, false)
  assert.match(JSON.stringify(w.events), /nothing freed, busy for/)
})

test('the alarm stays if the database is still full', async () => {
  const w = await serving()
  w.fill()
  w.database.compacted = 7
  await assert.rejects(w.run(maintenance), { exit: 1, message: 'The database is still full' })
  assert.equal(w.database.alarm, true)
})

test('nothing is compacted if a disk has no room for a copy of the database', async () => {
  const w = await serving()
  w.fill()
  for (const m of w.machines.values()) m.free = 2e9
  for (const words of [[], ['--dry-run']])
    await assert.rejects(w.run(maintenance, words), { exit: 5, message: /2.0 GB free.* needs 2.1 GB/ })
  assert.deepEqual(w.log, [])
})
