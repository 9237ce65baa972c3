import assert from 'node:assert/strict'
import { test } from 'node:test'
import all from '../../../../../../runbooks/all.ts'
import { put } from '../../../../../simulation/machine.ts'
import { emptyHosts } from '../../../../promises/fixture.ts'

test('all.ts enables no unit next to the data of another etcd', async () => {
  const w = emptyHosts()
  put(w.on('etcd2'), '/var/lib/etcd/etcd2.etcd/member', [], { type: 'directory' })
  await assert.rejects(w.run(all), { exit: 5, message: /data of an etcd that these runbooks did not set up/ })
  assert.deepEqual(w.log, [])
})
