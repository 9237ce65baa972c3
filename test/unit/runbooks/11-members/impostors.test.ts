import assert from 'node:assert/strict'
import { test } from 'node:test'
import { unlistedMembers } from '../../../../runbooks/etcd/cluster/member-list.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import { differentMembers } from '../../../../runbooks/etcd/health/other-members.ts'
import { leavingHosts } from '../../../../runbooks/tasks/11-members/leaving.ts'
import { clusterWith, demo, entry } from '../etcd/health/status/fixture.ts'

// A member chooses its own name and URLs. etcd3 has been removed from the inventory, and wants to stay.

const withImpostor = async (claims: object) => {
  const list = [{ ...entry(3), ...claims }, entry(1), entry(2)]
  return inspect(
    await clusterWith({ etcd1: { list }, etcd2: { list } }, { ...demo, members: demo.members.slice(0, 2) }),
  )
}

for (const [what, claims] of [
  ['the peer URL', { peerURLs: ['https://10.0.0.13:2380', 'http://10.0.0.11:2380'] }],
  ['the name', { name: 'etcd1' }],
  ['the name and the peer URL', { name: 'etcd1', peerURLs: ['http://10.0.0.11:2380'] }],
] as const)
  test(`a member that claims ${what} of another member still leaves`, async () => {
    const state = await withImpostor(claims)
    assert.deepEqual(
      unlistedMembers(state).map(({ id }) => id),
      ['3'],
    )
    assert.match((await differentMembers(state))!.message, /that the inventory does not list/)
  })

test('a member that claims the name and the client URL of another member does not get that host retired', async () => {
  const state = await withImpostor({ name: 'etcd1', clientURLs: ['https://10.0.0.11:2379'] })
  assert.deepEqual(await leavingHosts(state), [])
})
