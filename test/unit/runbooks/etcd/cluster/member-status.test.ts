import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serving } from '../../../../../runbooks/etcd/cluster/state.ts'
import { clusterOf } from '../../../../simulation/cluster-spec.ts'
import { asked, listOf } from '../../../../simulation/fake-members.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'

test('a member whose metrics take too long is asked with etcdctl', async t => {
  const { run, stub, read } = sandbox(t)
  stub('ss', 'echo LISTEN')
  stub('timeout', 'exit 124')
  await run([call(['member_status', '2381', 'true'])])

  const status = { header: { cluster_id: 9, member_id: 1 }, version: '3.5.33', leader: 1 }
  const outputs = {
    member_status: read('printed')!.trim(),
    'endpoint status': `${JSON.stringify([{ Status: status }])}\n${listOf(['etcd1'])}`,
  }
  const names = await asked(clusterOf(1), [{ unit: { ActiveState: 'active' }, outputs }], state =>
    serving(state).map(({ name }) => name),
  )
  assert.deepEqual(names, ['etcd1'])
})

test('the commit probe also asks a member that still has its old client port', async t => {
  const { run, stub, read, write } = sandbox(t, { '/etc/etcd': 'work' })
  write('work/etcd.yaml', 'listen-client-urls: https://10.0.0.11:2479\n')
  stub('ss', 'case $* in *:2479) echo LISTEN ;; esac')
  await run([call(['probe_commit', '2379', '2381', 'echo'])])
  assert.match(read('printed')!, /alarm list/)
})
