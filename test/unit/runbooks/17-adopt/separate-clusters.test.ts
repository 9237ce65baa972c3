import assert from 'node:assert/strict'
import { test } from 'node:test'
import preflight from '../../../../runbooks/00-preflight.ts'
import adopt from '../../../../runbooks/17-adopt.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { onAllMembers, statusWith } from '../etcd/health/status/fixture.ts'
import { DEBIAN, discovery, OLD_UNIT, outputsOf, unmanaged, withVariables } from './fixture.ts'

// Debian's package starts etcd before it is configured. Each machine then stays a cluster of its own, with the same IDs.

const CONFIGURED = withVariables(DEBIAN, {
  INITIAL_CLUSTER: [1, 2, 3].map(n => `node${n}=http://10.0.0.1${n}:2380`).join(),
})
const ALONE = outputsOf(n => ({ ...CONFIGURED(n), size: 1 }), 1)
const separate = () => unmanaged(CONFIGURED, { 'endpoint status': ALONE['endpoint status']! })

test('separate clusters with equal IDs are not adopted as one', async () => {
  const w = separate()
  await assert.rejects(w.run(adopt), { exit: 5, message: /different clusters/ })
  assert.deepEqual(w.log, [])
})

test('--from warns if it finds one member where the settings name three', async () => {
  const w = separate()
  await discovery(w).run()
  assert.match(JSON.stringify(w.events), /only member, but its initial-cluster names 3/)
})

test('status counts unmanaged clusters with equal IDs', async () => {
  const each = { texts: { [unitFile]: OLD_UNIT }, outputs: { ...ALONE, member_status: '' } }
  assert.match((await statusWith(onAllMembers(each))).summary, /form 3 different clusters/)
})

test('the advice for separate clusters moves the keys of each, and adopts none', async () => {
  const w = unmanaged(CONFIGURED, {
    'endpoint status': ALONE['endpoint status']!,
    find_etcd_data: 'other /var/lib/etcd/default',
  })
  const { details } = await w.run(preflight).catch(error => error)
  assert.doesNotMatch(adviceText(details.next), /17-adopt/)
  assert.match(adviceText(details.next), /separate clusters.*--database etcd2:.*--database etcd3:/s)
})
