import assert from 'node:assert/strict'
import { test } from 'node:test'
import maintenance from '../../../../runbooks/14-maintenance.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { runningEtcd } from '../../simulation/etcd.ts'
import { type More, simulate } from '../../simulation/simulation.ts'

// States that the checks of the disk space must not refuse.

const full = async (more?: More) => {
  const w = simulate(cluster(), more)
  await w.run(({ members, ensure }) => ensure('Start', members, () => [runningEtcd]))
  w.fill()
  return w
}

test('without an alarm, a database at its quota keeps its old revisions', async () => {
  const w = await full()
  Object.assign(w.database, { alarm: false, used: 1e8 })
  await w.run(maintenance)
  assert.match(w.log.join(), /defrag/)
  assert.doesNotMatch(w.log.join(), /compact/)
})

test('without a compaction, a member whose disk cannot be read does not keep the alarm', async () => {
  const w = await full()
  for (const m of w.machines.values()) m.loaded = 'quota-backend-bytes: 3000000000'
  w.switchOff('etcd3')
  await w.run(maintenance, ['--without', 'etcd3'])
  assert.equal(w.database.alarm, false)
})

test('the full disk of a stalled member does not stop the other members', async () => {
  const w = await full({
    output: (_, script, host) =>
      script.startsWith('probe_commit') && host.name === 'etcd3' ? 'stalled' : undefined,
  })
  w.machines.get('etcd3')!.free = 0
  await w.run(maintenance)
  assert.equal(w.database.alarm, false)
})

test('during an alarm, a defragmentation needs room for only one log file', async () => {
  const w = await full()
  Object.assign(w.database, { used: 1e6, compacted: 7 })
  for (const m of w.machines.values()) m.free = 70e6
  await w.run(maintenance)
  assert.deepEqual([w.database.alarm, w.log.join().match(/etcdctl \S+ defrag/g)?.length], [false, 3])
})
