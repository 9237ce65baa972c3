import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Runbook } from '../../../../lib/steps/run.ts'
import restore from '../../../../runbooks/09-restore.ts'
import { firewallRules } from '../../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../etcd/backup/fixture.ts'
import { adviceText } from '../../simulation/advice.ts'
import { restorable } from './restorable.ts'

/** Restores a cluster with a firewall. Returns the included runbooks with their hosts, and the advice at the end. */
const restored = async (emptied: string[], ...words: string[]) => {
  const w = restorable(3, ({ firewall }) => Object.assign(firewall, { tool: 'nftables' }))
  for (const host of w.cluster.members) {
    if (!emptied.includes(host.name)) w.write(host.name, firewallRules.nftables, '')
    else {
      w.wipe(host.name)
      w.furnish(host, false)
    }
  }
  const included: string[] = []
  const watched: Runbook = {
    ...restore,
    script: run =>
      restore.script({
        ...run,
        include: async ({ number }, _, hosts) => {
          assert.doesNotMatch(w.log.join(), /start etcd/)
          included.push(`${number} ${hosts!.map(({ name }) => name)}`)
        },
      }),
  }
  await w.run(watched, ['--snapshot', snapshotOf(0).path, ...words])
  return { included, next: adviceText(w.next()) }
}

test('before a new machine starts, all members get their firewall rules', async () => {
  const { included, next } = await restored(['etcd2', 'etcd3'], '--set-up')
  assert.ok(included.includes('00 etcd1,etcd2,etcd3'), included.join())
  assert.match(next, /runbooks\/all.ts/)
  assert.deepEqual((await restored(['etcd3'])).included, ['00 etcd1,etcd2,etcd3'])
})

test('on the same machines, a restore changes no firewall', async () => {
  const { included, next } = await restored([])
  assert.deepEqual(included, [])
  assert.doesNotMatch(next, /all.ts/)
})
