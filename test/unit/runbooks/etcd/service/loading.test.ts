import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { sh } from '../../../../../lib/steps/script.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const log = (applied: string) =>
  `echo etcd_server_proposals_applied_total ${applied}; echo etcd_server_proposals_committed_total 2e+06`

/** A host on which each pause takes 50 s. After `seconds`, etcd has applied its log and is in the state `end`. */
const starting = (t: TestContext, metrics: string, seconds: number, end = 'ActiveState=active') => {
  const host = sandbox(t, { '/proc/uptime': 'uptime' })
  const now = `read -r now <${host.at('uptime')}`
  const isOver = `${now}; [ $now -ge ${seconds} ]`
  host.write('uptime', '0\n')
  host.stub('sleep', `${now}; echo $((now + 50)) >${host.at('uptime')}`)
  host.stub('systemctl', `echo NRestarts=0; if ${isOver}; then echo ${end}; else echo SubState=start; fi`)
  host.stub('timeout', `if ${isOver}; then echo 7 7; else ${metrics}; fi`)
  host.stub('journalctl', ':')
  host.stub('ss', 'echo LISTEN')
  return host
}

for (const [task, metrics] of [
  ['loading its database', 'exit 1'],
  ['applying its raft log', log('1.5e+06')],
  ['receiving a snapshot from the leader', 'echo etcd_network_snapshot_receive_inflights_total{From=a} 1'],
] as const)
  test(`the wait continues while etcd is ${task}`, async t => {
    const { code, stderr } = await starting(t, metrics, 400).run([sh`wait_joined etcd 2381 120 >&2`])
    assert.deepEqual([code, stderr.trim()], [0, `waiting until etcd is ready\n\netcd is ${task}`])
  })

test('the wait ends early if etcd is stuck, or crashes while it loads', async t => {
  const wait = [sh`wait_joined etcd 2381 120`]
  assert.deepEqual(await starting(t, log('2e+06'), 400).run(wait), {
    code: 110,
    stderr: 'timed out waiting until etcd is ready: no progress for 120 s\n',
  })
  assert.match((await starting(t, 'exit 1', 100, 'SubState=failed').run(wait)).stderr, /does not stay up/)
})

test('the database of a survivor is not copied while etcd loads it', slowTest(), async t => {
  const { stderr } = await starting(t, 'exit 1', 5100).run([sh`wait_for_replay etcd 2381 >&2`])
  assert.match(stderr, /etcd is loading its database\n+$/)
})

test('a member that hangs until the next raft entry joins, also if the first other member is down', async t => {
  const host = starting(t, log('2e+06'), 400)
  const serving = '--endpoints=https://10.0.0.13:2379*--cert=*alarm?list'
  host.stub('etcdctl', `case $* in *${serving}) echo 400 >${host.at('uptime')} ;; *) exit 1 ;; esac`)
  const wait = sh`wait_joined etcd 2381 120 http://10.0.0.11:2379,https://10.0.0.13:2379`
  assert.deepEqual(await host.run([wait]), { code: 0, stderr: '' })
})
