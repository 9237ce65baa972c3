import assert from 'node:assert/strict'
import { test } from 'node:test'
import all from '../../../../runbooks/all.ts'
import { put } from '../../simulation/machine.ts'
import { emptyHosts, secured, withEtcd } from '../promises/fixture.ts'

test('all.ts refuses too small a quota before it installs a new release', async () => {
  const w = await secured(['etcd: { version: 3.6.14 }'])
  const inventory = withEtcd(w.demo, { version: '3.6.17', config: { 'quota-backend-bytes': 10e6 } })
  await assert.rejects(w.run(all, [], inventory), { exit: 5, message: /quota .* is too small/ })
  assert.deepEqual(w.log, [])
})

test('all.ts enables no unit next to the data of another etcd', async () => {
  const w = emptyHosts()
  put(w.on('etcd2'), '/var/lib/etcd/etcd2.etcd/member', [], { type: 'directory' })
  await assert.rejects(w.run(all), { exit: 5, message: /data of an etcd that these runbooks did not set up/ })
  assert.deepEqual(w.log, [])
})
