import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import cluster from '../../../runbooks/04-cluster.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import all from '../../../runbooks/all.ts'
import { FILE } from '../../simulation/fake-hosts.ts'
import { loaded, withMembers } from '../../simulation/inventory.ts'
import { started, withConfig } from '../../simulation/started.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { edited, lose, restarted, secured, skipWaits, smaller, statusOf } from './fixture.ts'

const changed = edited(withConfig())

describe('The cluster keeps its quorum', () => {
  test('no serving member restarts while another member is down, but that member starts', async () => {
    const w = await started()
    w.crash('etcd3')
    await assert.rejects(w.run(cluster, ['--limit', 'etcd2', '--yes', '--allow-downtime'], changed), {
      exit: 5,
      message: /etcd3 is down/,
    })
    assert.deepEqual(w.log, [])
    await w.run(cluster, ['--limit', 'etcd3'])
    assert.match(w.log.join(), /etcd3: systemctl start etcd/)
  })

  test('all members are checked again before each restart', async t => {
    const w = await started()
    w.onRequest((_, { text }) => text.includes('forget_old') && w.crash('etcd1'))
    skipWaits(t)
    await assert.rejects(w.run(cluster, ['--limit', 'etcd2,etcd3'], changed), {
      exit: 5,
      message: /etcd1 is down/,
    })
    assert.deepEqual(restarted(w), ['etcd2'])
  })

  for (const size of [1, 2])
    test(`a cluster of size ${size} restarts only with --allow-downtime, also with --yes`, async () => {
      const spec = loaded(withMembers(...['etcd1: 10.0.0.11', 'etcd2: 10.0.0.12'].slice(0, size)))[0]!
      const w = await started(spec)
      await assert.rejects(w.run(cluster, ['--yes'], edited(spec)), { exit: 5 })
      assert.deepEqual(w.log, [])
      await w.run(cluster, ['--allow-downtime'], edited(spec))
      assert.equal(restarted(w).length, size)
    })

  test('status fails if a member has a leader, but commits nothing', async () => {
    const hung = await statusOf({ outputs: { probe_commit: 'stalled' } })
    assert.deepEqual(hung, { exit: 1, findings: ['stalled etcd2'] })
  })

  test('a new member has no vote until it has started', async () => {
    const w = restorable()
    lose(w, 'etcd2')
    await w.join()
    assert.match(w.log.join('\n'), /member add etcd2 .* --learner\n.*etcd2: wait_joined.*member promote/s)
  })

  test('no member leaves if another member goes down while --confirm asks about the removal', async () => {
    const w = restorable()
    w.onConfirm('Remove etcd3', () => w.crash('etcd2'))
    await assert.rejects(w.join(smaller(w), ['--confirm']), { exit: 5, message: /only 1 of 2 members/ })
    assert.deepEqual(w.log, [])
  })

  test('a CORRUPT alarm that is raised during maintenance is not disarmed', async () => {
    const w = await started()
    w.fill()
    w.onAsked(() => {
      if (JSON.stringify(w.events).includes('Disarm the NOSPACE alarm'))
        w.database.otherAlarm = 'memberID:3 alarm:CORRUPT'
    })
    await assert.rejects(w.run(maintenance, ['--confirm']), { exit: 5, message: /CORRUPT alarm/ })
    assert.match(w.log.join(), /defrag/)
    assert.doesNotMatch(w.log.join(), /disarm/)
  })
})

describe('The cluster keeps accepting writes', () => {
  test('all.ts fails during an alarm or without quorum, even if it changes nothing', async () => {
    const w = await secured()
    assert.equal(await w.run(all), 0)
    w.database.alarm = true
    await assert.rejects(w.run(all), { exit: 1, message: /refuses writes/ })
    w.database.alarm = false
    for (const { name } of w.demo.members) w.answers[`${name} output probe_commit`] = 'stalled'
    await assert.rejects(w.run(all), { exit: 1, message: /Cannot write/ })
    assert.deepEqual(w.log, [])
  })

  test('a restore needs room for two copies of the snapshot, and for three on a survivor', async () => {
    const w = restorable()
    lose(w, 'etcd2', 'etcd3')
    w.machines.get('etcd1')!.files.set('/var/lib/etcd/etcd1.etcd/member/snap/db', { ...FILE, size: 100e6 })
    for (const [name, message] of [
      ['etcd2', /^etcd2 .* needs 328 MB/],
      ['etcd1', /^etcd1 .* needs 428 MB/],
    ] as const) {
      w.machines.get(name)!.free = 300e6
      await assert.rejects(w.restore(['--from-survivor']), { exit: 5, message })
    }
    assert.deepEqual(w.log, [])
  })

  test('a dry run also refuses a new member whose disk is too small', async () => {
    const w = restorable()
    lose(w, 'etcd2')
    w.machines.get('etcd2')!.free = 100e6
    await assert.rejects(w.join(w.cluster, ['--dry-run']), { exit: 5, message: /a new member needs 1.0 GB/ })
  })
})
