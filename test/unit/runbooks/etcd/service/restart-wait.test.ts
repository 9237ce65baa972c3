import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../../runbooks/04-cluster.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started, withConfig } from '../../../../simulation/started.ts'
import { edited, lose } from '../../../promises/fixture.ts'
import { restorable } from '../../09-restore/restorable.ts'

const ASKS_OTHERS = /etcd2: wait_joined .* https?:..10.0.0.11:2379,https?:..10.0.0.13:2379$/m

for (const [when, stopped] of [
  ['in a rolling restart', []],
  ['after a stop', ['etcd2']],
  ['after an outage', ['etcd1', 'etcd2', 'etcd3']],
] as const)
  test(`the wait for a member can ask the other members ${when}`, async () => {
    const w = await started(withConfig())
    for (const name of stopped) w.crash(name)
    await w.run(cluster, [], edited(withConfig()))
    assert.match(w.log.join('\n'), ASKS_OTHERS)
  })

test('the wait for a new member can ask the other members', slowTest(), async () => {
  const w = restorable(3)
  lose(w, 'etcd2')
  await w.join()
  assert.match(w.log.find(line => line.includes('wait_joined'))!, ASKS_OTHERS)
})
