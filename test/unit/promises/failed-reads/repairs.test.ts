import assert from 'node:assert/strict'
import { test } from 'node:test'
import { snapshotOf } from '../../../simulation/backups.ts'
import { restorable } from '../../runbooks/09-restore/restorable.ts'

// These reads only describe a fault. So their failure does not stop its repair.

test('a restore goes on if the log of a stopped member cannot be read', async () => {
  const w = restorable()
  const { path, manifest } = snapshotOf(1)
  w.machines.get('etcd2')!.runs = false
  w.failReads((_, script) => script.startsWith('last_etcd_errors'))
  await w.restore(['--snapshot', path])
  assert.ok(w.holds(manifest))
  assert.match(JSON.stringify(w.events), /"warning".{0,99}Cannot read the state of etcd2/)
})

test('the leader is replaced although its etcdctl cannot confirm the revision of a follower', async () => {
  const w = restorable()
  let isAsked = false
  w.forge(({ name }, query, honest) => {
    isAsked ||= name === 'etcd1' && query.includes('get health')
    if (name === 'etcd1' && query.includes('get health')) return undefined
    const isAhead = name === 'etcd2' && query.includes('member_status')
    return isAhead ? String(honest).replace(/^revision .*/m, 'revision 999999') : honest
  })
  await w.join(w.cluster, ['--replace', 'etcd1', '--confirm-cluster', 'demo'])
  assert.deepEqual([isAsked, w.log.some(line => line.includes('member promote'))], [true, true])
})
