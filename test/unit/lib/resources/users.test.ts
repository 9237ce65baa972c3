import assert from 'node:assert/strict'
import { test } from 'node:test'
import { etcdUser } from '../../../../runbooks/02-unit.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../simulation/fake-hosts.ts'

test('an existing user gets its missing group', async () => {
  const { members } = await fakeCluster(
    cluster(),
    () => query => (query.includes('passwd') ? 'etcd' : undefined),
  )
  assert.equal((await etcdUser(members[0]!))?.resource, 'group etcd')
})
