import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import cluster from '../../../runbooks/04-cluster.ts'
import backup from '../../../runbooks/08-backup.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import all from '../../../runbooks/all.ts'
import { slowTest } from '../../simulation/slow.ts'
import { started, withConfig } from '../../simulation/started.ts'
import { edited, restarted, secured, statusOf } from './fixture.ts'

// In every other test, the simulation throws if a run changes a host without its lock.

const HOLDER = 'ann@ops-1 is running 10-upgrade on demo'
const LOCKED = { exit: 4, message: new RegExp(HOLDER) }
const changed = edited(withConfig())

describe('Only one run at a time', () => {
  test('a second run stops before its first change or question, also if only another host is locked', async () => {
    const w = await started()
    w.lockedBy.set('etcd1', HOLDER)
    await assert.rejects(w.run(cluster, ['--limit', 'etcd2'], changed), LOCKED)
    w.crash('etcd3')
    await assert.rejects(w.run(cluster), LOCKED)
    await assert.rejects(w.run(backup), LOCKED)
    w.fill()
    await assert.rejects(w.run(maintenance), LOCKED)
    assert.deepEqual([w.log, w.asked], [[], []])
  })

  test('--wait waits until the other run has ended', slowTest(), async () => {
    const w = await started()
    w.lockedBy.set('etcd1', HOLDER)
    setTimeout(() => w.lockedBy.clear(), 100)
    await w.run(cluster, ['--wait', '5m'], changed)
    assert.equal(restarted(w).length, 3)
  })

  test('a dry run, status and a run with nothing to change need no lock', slowTest(), async () => {
    const w = await secured()
    w.lockedBy.set('etcd1', HOLDER)
    assert.equal(await w.run(all), 0)
    assert.ok(await w.run(all, ['--dry-run'], edited(w.demo)))
    assert.equal((await statusOf({}, HOLDER)).exit, 0)
  })
})
