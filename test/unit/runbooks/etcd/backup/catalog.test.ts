import assert from 'node:assert/strict'
import { test } from 'node:test'
import { currentContent } from '../../../../../runbooks/etcd/backup/catalog.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { runningEtcd } from '../../../../simulation/etcd.ts'
import { simulate } from '../../../../simulation/simulation.ts'

test('the leader counts its keys only if that is quick', async () => {
  const counted = JSON.stringify({ header: {}, count: 42 })
  const w = simulate(cluster(), {
    output: (_, script) => (script.includes('--prefix') ? counted : undefined),
  })
  await w.run(({ members, ensure }) => ensure('Start', members, () => [runningEtcd]))
  const found: unknown[] = []
  for (const keys of [41, 5e6]) {
    w.database.keys = keys
    await w.run(async run => void found.push((await currentContent(run.cluster)).keys))
  }
  assert.deepEqual(found, [42, 5e6])
})
