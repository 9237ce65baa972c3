import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leavers, retire } from '../../../lib/backup/members.ts'
import { asked, listOf, serving, withData } from '../etcd/asked.ts'
import { cluster, member as host } from '../etcd/fixture.ts'
import { moments } from '../moments.ts'
import { Killed } from '../world.ts'
import { restorable, snapshotOf } from './restored.ts'

const { path } = snapshotOf(0)
type World = ReturnType<typeof restorable>
const member = (w: World, at: number) => w.cluster.members[at]!
const machine = (w: World, name: string) => w.machines.get(name)!

/** Comes to the same end after a kill at any command, also with a reboot. */
const killedAnywhere = async (make: () => Promise<World>) => {
  const whole = await make()
  const before = whole.counts.commands
  await whole.join()
  assert.equal(await whole.join(), 0)
  for (const at of moments(whole.counts.commands - before, 2)) {
    const w = await make()
    w.killAfter(at)
    await assert.rejects(w.join(), Killed)
    if (at % 3 === 0) w.reboot()
    w.killAfter(Number.POSITIVE_INFINITY)
    await w.join()
    assert.deepEqual([w.wrong, w.left()], [[], whole.left()], `killed after ${at} commands`)
  }
}

test('a member that a restore went on without joins again, empty, and its old data is kept', async () => {
  const without = async () => {
    const w = restorable()
    w.switchOff('etcd3')
    machine(w, 'etcd3').runs = false
    await w.restore(['--snapshot', path, '--without', 'etcd3'])
    // It starts by itself on what it has, and finds nobody.
    w.switchOn('etcd3')
    machine(w, 'etcd3').runs = true
    return w
  }
  const w = await without()
  await w.join()
  assert.deepEqual(w.wrong, [])
  assert.equal(w.keysOf(member(w, 2)), w.keysOf(member(w, 0)))
  assert.match(w.left()[2]!, /etcd3\.etcd\.before-TIME\/member: old$/m)
  await killedAnywhere(without)
})

test('a machine that burnt down is replaced in one run, with nobody to look up an id', async () => {
  const burnt = async () => {
    const w = restorable()
    w.wipe('etcd2')
    w.furnish(member(w, 1), false)
    return w
  }
  const w = await burnt()
  await w.join()
  assert.deepEqual(w.wrong, [])
  assert.equal(w.keysOf(member(w, 1)), 'old')
  assert.match(w.asked[0] ?? '', /^etcd2 is replaced: .* Until it votes the cluster stands on etcd1, etcd3\./)
  await killedAnywhere(burnt)
})

test('a member of the cluster keeps its data, running or not', async () => {
  const w = restorable()
  machine(w, 'etcd3').runs = false
  assert.equal(await w.join(), 0)
  assert.match(w.left()[2]!, /etcd3\.etcd\/member: old$/m)
})

test('who is in the inventory no more leaves, once the cluster’s name was typed', async () => {
  const w = restorable()
  const wanted = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  await w.join(wanted)
  assert.deepEqual(w.asked, ['etcd3 will leave the cluster; the data there stays, under another name.'])
  assert.deepEqual([...w.listed.get('old')!], ['etcd1', 'etcd2'])
  assert.equal(await w.join(wanted), 0)
})

test('who has left keeps its data under another name, and a log that has a place of its own', async () => {
  const of = cluster({ walBase: '/wal' })
  const left = [
    serving(1, 3, { list: listOf(['etcd1', 'etcd2']) }),
    serving(2, 3),
    { files: withData(of, 2) },
  ]
  const calls = await asked(of, left, ({ members }) =>
    retire(members.slice(2)).flatMap(({ on, commands }) => commands(on[0]!).map(({ call }) => call)),
  )
  assert.deepEqual(
    calls.flatMap(([name, path]) => (name === 'keep_aside' ? path : [])),
    ['/wal/etcd3.wal/wal', '/var/lib/etcd/etcd3.etcd'],
  )
})

test('who has left makes no backups after a reboot, and calls nobody for its certificates', async () => {
  const prom = '/var/lib/prometheus/node-exporter/etcd.prom'
  const left = { files: { ...withData(cluster(), 2), [prom]: {} }, unit: { UnitFileState: 'enabled' } }
  const answers = [serving(1, 3, { list: listOf(['etcd1', 'etcd2']) }), serving(2, 3), left]
  const [action] = await asked(cluster(), answers, ({ members }) => retire(members.slice(2)))
  // As a run does it: what was not asked for the plan has no answer.
  const calls = action!.commands(action!.on[0]!).map(({ call }) => call.join(' '))
  assert.ok(calls.includes('disable_unit etcd-backup.timer'))
  assert.ok(calls.includes(`remove_file ${prom}`))
})

test('a member that the cluster has under another name, at an address of the inventory, does not leave', async () => {
  const of = cluster({}, [host('etcd1', 'fd00::1')])
  const at = (address: string) =>
    asked(of, [serving(1, 1, { list: listOf(['old']).replace('10.0.0.11:2380', address) })], leavers)
  assert.deepEqual(await at('[fd00::1]:2380'), [])
  assert.equal((await at('[fd00::2]:2380'))[0]?.name, 'old')
})

for (const kind of ['learner', 'voter that never started', 'voter that is down'])
  test(`an unlisted ${kind} leaves before another member is replaced`, async () => {
    const w = restorable(5)
    w.wipe('etcd5')
    if (kind === 'learner') w.learners.add('etcd5')
    if (kind !== 'voter that is down') w.named.delete('old etcd5')
    w.wipe('etcd2')
    w.furnish(member(w, 1), false)
    await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 4) })
    assert.deepEqual([...w.listed.get('old')!].sort(), ['etcd1', 'etcd2', 'etcd3', 'etcd4'])
    assert.deepEqual([w.wrong, w.learners.size], [[], 0])
  })

test('two lost members of five are replaced in one run', async () => {
  const w = restorable(5)
  for (const lost of w.cluster.members.slice(3)) {
    w.wipe(lost.name)
    w.furnish(lost, false)
  }
  await w.join()
  assert.deepEqual([w.wrong, w.cluster.members.map(w.keysOf)], [[], Array(5).fill('old')])
})

test('a leftover learner that the inventory lists becomes a voting member', async () => {
  const w = restorable()
  w.learners.add('etcd3')
  await w.join()
  assert.deepEqual([w.wrong, w.learners.size, w.listed.get('old')!.size], [[], 0, 3])
})

test('a member with a database but no write-ahead log is replaced, and its files are kept', async () => {
  const w = restorable()
  machine(w, 'etcd2').runs = false
  machine(w, 'etcd2').files.delete('/var/lib/etcd/etcd2.etcd/member/wal')
  await w.join()
  assert.deepEqual([w.wrong, machine(w, 'etcd2').runs], [[], true])
  assert.match(w.left()[1]!, /etcd2\.etcd\.before-TIME\/member: old$/m)
})

test('a member that serves without its data directory is not stopped while quorum needs it', async () => {
  const w = restorable()
  machine(w, 'etcd3').runs = false
  const moved = { ...w.cluster, etcd: { ...w.cluster.etcd, dataBase: '/empty' } }
  await assert.rejects(w.join(moved), /Not replacing etcd1: etcd3 is down/)
  assert.deepEqual(w.log, [])
})

test('two members leave in one run when the second one is the leader', async () => {
  const w = restorable(5)
  w.listed.set('old', new Set(['etcd2', 'etcd1', 'etcd3', 'etcd4', 'etcd5']))
  await w.join({ ...w.cluster, members: w.cluster.members.slice(2) })
  assert.deepEqual([...w.listed.get('old')!], ['etcd3', 'etcd4', 'etcd5'])
})
