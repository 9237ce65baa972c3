import assert from 'node:assert/strict'
import { test } from 'node:test'
import { user } from '../../../../lib/resources/users.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../simulation/fake-hosts.ts'

test('an existing user gets its missing group', async () => {
  const { members } = await fakeCluster(
    cluster(),
    () => query => (query.includes('passwd') ? 'etcd' : undefined),
  )
  assert.equal((await user('etcd', '/')(members[0]!))?.resource, 'group etcd')
})
