import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import restore from '../../../../../../runbooks/09-restore.ts'
import remove from '../../../../../../runbooks/19-remove.ts'
import all from '../../../../../../runbooks/all.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { edited, emptyHosts, restarted } from '../../../../promises/fixture.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'
import { clusterWithRaft, operatorOf } from './operator.ts'
import { ALL, addClient, loseData, removeFiles, unmount } from './states.ts'

// A missing mount for the backups blocks only the steps that write there.

const withoutDisk = <World extends Parameters<typeof unmount>[0]>(w: World, names = ALL) => {
  for (const name of names) {
    unmount(w, name, '/var/backups/')
    removeFiles(w, name, '/var/backups')
  }
  return w
}
const MOUNT = /ssh 10.0.0.12 mount .var.backups/

test('status and the list of backups name the missing mount', async () => {
  const w = withoutDisk(await freshCluster(), ['etcd2'])
  assert.match((await findingsOf(w)).filter(one => one.startsWith('warn mount')).join(), MOUNT)
  w.events.length = 0
  await w.run(restore, ['--snapshot', 'list'])
  assert.match(JSON.stringify(w.events), MOUNT)
})

for (const [state, cause] of [
  ['a current', () => {}],
  ['an old', addClient],
] as const)
  test(`with ${state} pki/, 08-backup --now needs one member with its backup disk`, async () => {
    const w = withoutDisk(await freshCluster(), ['etcd2', 'etcd3'])
    cause(w)
    await w.run(backup, ['--now'])
    assert.deepEqual(
      w.log.map(line => line.split(' ', 2).join(' ')),
      ['etcd1: touch', 'etcd1: systemctl'],
    )
    assert.match(await refusal(withoutDisk(w), backup, ['--now']), MOUNT)
  })

test('all.ts applies the other changes, and then refuses the missing backup disk', async () => {
  const w = withoutDisk(await freshCluster(), ['etcd2'])
  await assert.rejects(w.run(all, [], edited(w.demo)), { exit: 5, message: /not mounted on etcd2/ })
  assert.equal(restarted(w).length, 3)
  assert.doesNotMatch(w.log.join(), /var.backups/)
  assert.match(await refusal(w, all, ['--dry-run'], edited(w.demo)), MOUNT)
})

test('a replacement and a restore work without any backup disk', slowTest(), async () => {
  const w = withoutDisk(await clusterWithRaft())
  loseData(w, ['etcd3'])
  assert.ifError(await operatorOf(w).run('11-members', []))
  assert.ifError(await operatorOf(w).run('09-restore', ['--snapshot', w.hosts.fetched[0]!.file]))
  assert.deepEqual(w.hosts.nodes.map(w.hosts.writesOf), [10, 10, 10])
  assert.doesNotMatch(w.log.join(), /var.backups/)
})

test('19-remove refuses before its question if its last backup has no disk', async () => {
  assert.match(await refusal(withoutDisk(await freshCluster()), remove), /mount .var.backups.*--skip-backup/s)
})

test('no empty cluster starts while a missing disk may have the backups of an earlier cluster', async () => {
  assert.match(await refusal(withoutDisk(emptyHosts()), cluster), MOUNT)
})
