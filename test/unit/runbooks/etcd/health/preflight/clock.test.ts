import assert from 'node:assert/strict'
import { test } from 'node:test'
import access from '../../../../../../runbooks/13-client-access.ts'
import { clockAhead } from '../../../../../../runbooks/etcd/health/preflight/clock.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { freshCluster, refusal } from '../../launcher/guards/fixture.ts'
import { clusterWith } from '../status/fixture.ts'

const HOURS = 3_600_000

test('13-client-access issues no certificate while this machine is 8 hours ahead', slowTest(), async () => {
  const w = await freshCluster()
  for (const name of ['etcd1', 'etcd2', 'etcd3', 'lb1'])
    w.answers[`${name} clock`] = { offsetMs: -8 * HOURS, uncertaintyMs: 0 }
  assert.match(await refusal(w, access), /^This machine's clock differs by \+8.0 h from all hosts/)
})

test('only a clock that is minutes ahead of every host stops new certificates', async () => {
  const exitWith = async (skew: number, ofLast = skew) => {
    const hosts = { etcd1: { skew }, etcd2: { skew }, etcd3: { skew }, lb1: { skew: ofLast } }
    return (await clockAhead(await clusterWith(hosts)))?.exit
  }
  assert.equal(await exitWith(-151_000), 5)
  assert.equal(await exitWith(-149_000), undefined)
  assert.equal(await exitWith(8 * HOURS), undefined)
  assert.equal(await exitWith(-8 * HOURS, 0), undefined)
})
