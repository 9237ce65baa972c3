import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import reboot from '../../../../../../runbooks/18-reboot.ts'
import all from '../../../../../../runbooks/all.ts'
import { inspectMember } from '../../../../../../runbooks/etcd/cluster/state.ts'
import { cannotStart } from '../../../../../../runbooks/etcd/service/start-checks.ts'
import { edited, restarted } from '../../../../promises/fixture.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'

// etcd keeps running without free inodes, but it creates files at each start.

const ROOM = '99999999 100000 90000 /'

/** df reports these free inodes for the data and for the log of etcd2. */
const withInodes = async (data: number, log = 90_000) => {
  const w = await freshCluster()
  const rows = [data, log].map(free => `99999999 100000 ${free} /`)
  w.answers['etcd2 output free_space'] = ['Avail', ...rows, ROOM, ROOM, ROOM].join('\n')
  return w
}

test('no run restarts a serving member whose data disk or log disk has no free inodes', async () => {
  for (const inodes of [[0], [90_000, 0]] as const) {
    const w = await withInodes(...(inodes as readonly [number, number?]))
    await assert.rejects(w.run(all, [], edited(w.demo)), {
      exit: 5,
      message: /Not restarting etcd2: 0 inodes free/,
    })
    assert.ok(!restarted(w).includes('etcd2'))
    assert.match(await refusal(w, cluster, ['--restart', '--limit', 'etcd2']), /df -i \//)
    assert.match(await refusal(w, reboot, ['--limit', 'etcd2']), /inodes/)
  }
})

test('a member with few inodes restarts, and a stopped member without inodes is started', async () => {
  const few = await withInodes(500)
  await few.run(all, [], edited(few.demo))
  assert.equal(restarted(few).length, 3)

  const none = await withInodes(0)
  none.on('etcd2').runs = false
  await none.run(cluster)
  assert.ok(none.on('etcd2').runs)
})

test('status fails with fewer inodes than a restart needs, on the disk of the data or the log', async () => {
  assert.match(
    (await findingsOf(await withInodes(99)))[0]!,
    /^fail inodes: etcd2: 99 inodes free for the data/,
  )
  assert.match(
    (await findingsOf(await withInodes(500, 0)))[0]!,
    /^fail inodes: etcd2: 0 inodes free for the WAL/,
  )
  assert.match((await findingsOf(await withInodes(100)))[0]!, /^warn mount: etcd2: 100 inodes free/)

  const w = await freshCluster()
  w.answers['etcd2 output free_space'] = ['Avail', ROOM, ROOM, ROOM, '99999999 100000 0 /', ROOM].join('\n')
  assert.match((await findingsOf(w))[0]!, /^warn mount: etcd2: 0 inodes free for the backups/)
})

test('a file system that reports no number of free inodes causes no finding, and no refusal', async () => {
  const w = await freshCluster()
  w.answers['etcd2 output free_space'] = ['Avail', ...Array(5).fill('99999999 48211 - /')].join('\n')
  assert.doesNotMatch((await findingsOf(w)).join('\n'), /inodes/)
  await w.run(all, [], edited(w.demo))
  assert.equal(restarted(w).length, 3)
})

test('the start of a stopped member comes before the inodes of another member', async () => {
  const w = await withInodes(0)
  w.on('etcd3').runs = false
  assert.match((await findingsOf(w)).join('\n'), /^fail member-down.*\nfail inodes/s)
})

test('the check before a reboot or a restore accepts a stopped member without inodes', async () => {
  const w = await withInodes(0)
  w.on('etcd2').runs = false
  await w.run(async run => assert.ifError(await cannotStart(await inspectMember(run.members[1]!))))
})
