import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { simulate } from '../../../../simulation/simulation.ts'

test('an earlier inspection has the later state and overrides of its run, and the next run has neither', async () => {
  const w = simulate(cluster())
  await w.run(async ({ cluster }) => {
    const earlier = (await inspect(cluster)).members[0]!.cluster
    cluster.runState.restoredPhase = 'plain'
    cluster.override('etcd', { version: '3.5.16' })
    assert.deepEqual([earlier.runState.restoredPhase, earlier.etcd.version], ['plain', '3.5.16'])
  })
  await w.run(async ({ cluster: { runState, etcd } }) =>
    assert.deepEqual([runState.restoredPhase, etcd.version], [undefined, '3.5.33']),
  )
})

test('a run cannot assign to its inventory, its cluster or an inspection', async () => {
  await simulate(cluster()).run(async ({ cluster }) => {
    const { etcd, backup, pki, warnings, members } = cluster
    const connected = [cluster, members, members[0]!.ssh, await inspect(cluster)]
    for (const part of [etcd, etcd.config, backup, pki, warnings, ...connected])
      assert.throws(() => Object.assign(part, { 0: 'other' }), TypeError)
    assert.throws(() => Object.assign(cluster.etcd, { version: '3.5.16' }), TypeError)
  })
})
