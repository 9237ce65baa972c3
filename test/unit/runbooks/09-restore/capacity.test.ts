import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { settingsAndUnit } from '../../../../runbooks/04-cluster.ts'
import { inspectMember } from '../../../../runbooks/etcd/cluster/state.ts'
import { configFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { settingsOf } from '../../../../runbooks/tasks/04-cluster/settings.ts'
import { hasLowerQuota, raisedQuota } from '../../../../runbooks/tasks/09-restore/capacity.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { restorable } from './restorable.ts'

const snapshot = snapshotOf(0)
const quota = (bytes: number) => ({ 'quota-backend-bytes': bytes })

/** A cluster that is down. Only etcd1 has data and a backup. */
const lost = (bytes: number) => {
  const w = restorable(3, ({ etcd }) => Object.assign(etcd, { config: quota(bytes) }))
  for (const host of w.cluster.members.slice(1)) {
    w.wipe(host.name)
    w.furnish(host, false)
  }
  w.machines.get('etcd1')!.files.set('/var/lib/etcd/etcd1.etcd/member/snap/db', { ...FILE, size: 4096 })
  w.addBackup('etcd1', snapshot)
  return w
}

const FORMS = {
  'a file': ['--snapshot', snapshot.path],
  'a backup': ['--snapshot', snapshot.manifest.file],
  'a survivor': ['--from-survivor'],
}
for (const [source, words] of Object.entries(FORMS)) {
  test(
    `a restore from ${source} checks quota and disk before any question or change`,
    slowTest(),
    async () => {
      const smallDisk = lost(1e6)
      smallDisk.machines.get('etcd3')!.free = 10e6
      for (const [w, message] of [
        [lost(4000), 'The snapshot is too large for the quota: 4 kB of 4 kB'],
        [smallDisk, 'etcd3 has 10 MB free on /, but the restore needs 128 MB'],
      ] as const) {
        for (const more of [[], ['--dry-run'], ['--set-up'], ['--set-up', '--dry-run']])
          await assert.rejects(w.restore([...words, ...more]), { exit: 5, message })
        assert.deepEqual([w.log, w.asked], [[], []])
      }
    },
  )

  test(`a restore from ${source} applies the advised quota, and no other setting`, async () => {
    const w = lost(4000)
    const advice = await w.restore(words).catch(({ details }: Problem) => adviceText(details.next))
    const advised = Number(/bytes: (\d+)/.exec(String(advice))?.[1])
    const settings = () => [...w.machines.values()].map(({ files }) => files.get(configFile)!.text!)
    const expected = settings().map(text => text.replace('bytes: 4000', `bytes: ${advised}`))
    w.cluster.etcd.config = { ...quota(advised), 'snapshot-count': 7 }
    await w.restore(words)
    assert.deepEqual([settings(), w.wrong], [expected, []])
  })
}

test('the copy of an interrupted run needs no new space', async () => {
  const w = lost(1e6)
  const { files } = Object.assign(w.machines.get('etcd3')!, { free: 128e6 + 5000 })
  await assert.rejects(w.restore(FORMS['a file']), { exit: 5 })
  files.set(`/var/lib/etcd/etcd3.etcd.restore/${snapshot.manifest.sha256}.part`, { ...FILE, size: 4000 })
  await w.restore(FORMS['a file'])
})

test('a lower quota in the inventory applies only to a member without settings', async () => {
  const w = lost(1e6)
  w.cluster.etcd.config = quota(4000)
  await w.restore([...FORMS['a file'], '--dry-run'])
  w.machines.get('etcd3')!.files.delete(configFile)
  await assert.rejects(w.restore(FORMS['a file']), /too large for the quota/)
})

for (const style of ['file', 'env', 'flags'] as const)
  test(`in style ${style}, a raised quota leaves nothing for 04-cluster to change`, async () => {
    const w = simulate(cluster({ style }))
    const write: Parameters<typeof w.run>[0] = ({ ensure, members }) =>
      ensure('Write', members, host => settingsOf(settingsAndUnit, true)(host))
    await w.run(write)
    for (const bytes of [8e9, -1]) {
      const raised = cluster({ style, config: quota(bytes) })
      await w.run(
        async ({ ensure, members }) => {
          assert.ok(hasLowerQuota(await inspectMember(members[0]!)))
          await ensure('Raise', members, raisedQuota)
        },
        [],
        raised,
      )
      assert.equal(await w.run(write, [], raised), 0)
    }
  })
