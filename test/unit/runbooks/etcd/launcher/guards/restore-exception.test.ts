import assert from 'node:assert/strict'
import { test } from 'node:test'
import restore from '../../../../../../runbooks/09-restore.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { Killed } from '../../../../../simulation/simulation.ts'
import { smaller } from '../../../../promises/fixture.ts'
import { restorable } from '../../../09-restore/restorable.ts'

const { path, manifest } = snapshotOf(7)
const RESTORE = ['--snapshot', path]

test('a restore --without a member resumes after that member has come back', async () => {
  const w = restorable()
  w.switchOff('etcd3')
  w.machines.get('etcd3')!.runs = false
  w.onRequest(() => {
    const serves = (name: string) => w.machines.get(name)!.runs
    const isRestored = w.keysOf(w.cluster.members[0]!)?.startsWith('restored')
    if (isRestored && serves('etcd1') && serves('etcd2')) w.killAfter(0)
  })
  await assert.rejects(w.restore([...RESTORE, '--without', 'etcd3']), Killed)
  w.onRequest(() => {})
  w.killAfter(Number.POSITIVE_INFINITY)
  w.switchOn('etcd3')

  await assert.rejects(w.join(), { exit: 5, message: /^09-restore is not finished/ })
  await w.restore([])
  await w.join()
  assert.deepEqual([w.holds(manifest), w.wrong], [true, []])
})

test('a restore makes one cluster of a split cluster, but only if the inventory lists the members of both', async () => {
  const split = () => {
    const w = restorable(4)
    for (const name of ['etcd3', 'etcd4']) {
      w.write(name, `/var/lib/etcd/${name}.etcd/member`, 'other')
      w.named.add(`other ${name}`)
    }
    w.listed.set('old', new Set(['etcd1', 'etcd2'])).set('other', new Set(['etcd3', 'etcd4']))
    return w
  }
  const old = split()
  await assert.rejects(old.run(restore, RESTORE, smaller(old)), {
    exit: 5,
    message: /has a member etcd4 that the inventory does not list/,
  })
  const w = split()
  await w.restore(RESTORE)
  assert.ok(w.holds(manifest))
})
