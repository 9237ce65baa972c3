import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { after, type TestContext, test } from 'node:test'
import type { Host } from '../../../../../lib/steps/host.ts'
import { type Script, sh } from '../../../../../lib/steps/script.ts'
import { queryEndpoint } from '../../../../../runbooks/etcd/cluster/endpoint.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { needs } from '../../../../simulation/needs.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'

const server = createServer().listen(0, '127.0.0.1')
after(() => server.close())
await once(server, 'listening')

/** Queries a member with this status, and returns the calls of etcdctl. */
const asked = async (t: TestContext, version: string, errors: string[] = []) => {
  const own = cluster({ clientPort: (server.address() as AddressInfo).port })
  const { at, read, run, stub } = sandbox(t)
  const status = { header: { cluster_id: 1, member_id: 2, raft_term: 3 }, version, leader: 2, errors }
  // Only a port of root or the etcd user is queried.
  stub('id', `echo ${process.getuid!()}`)
  stub(
    'etcdctl',
    `while :; do case $1 in --*) shift ;; *) break ;; esac; done
echo "$@" >>${at('log')}
case "$*" in
  *status*) echo warned >&2; echo '${JSON.stringify([{ Status: status }])}' ;;
  member*) echo '{"header":{"cluster_id":1},"members":[{"ID":2,"name":"etcd1"}]}' ;;
  *) echo '[{"health":false}]' ;;
esac`,
  )
  const output = (script: Script) => run([sh`set +eu`, script]).then(() => read('printed'))
  const host = { ...own.members[0]!, cluster: own, output } as unknown as Host
  return { answer: await queryEndpoint(host), calls: read('log')!.trim().split('\n') }
}
const STATUS = 'endpoint status -w json'
const LIST = 'member list -w json'
const HEALTH = 'endpoint health -w json'

test('from etcd 3.5 on, the member list is the health check', needs('ss'), async t => {
  const { answer, calls } = await asked(t, '3.5.30')
  assert.deepEqual(calls, [STATUS, LIST])
  assert.deepEqual([answer.scheme, answer.healthy, answer.members?.[0]?.name], ['http', true, 'etcd1'])
})

test('etcd 3.4 needs a separate health check', needs('ss'), async t => {
  const { answer, calls } = await asked(t, '3.4.45')
  assert.deepEqual(calls, [STATUS, LIST, HEALTH])
  assert.equal(answer.healthy, false)
})

test('a member without a leader gets no linearizable read', needs('ss'), async t => {
  assert.deepEqual((await asked(t, '3.4.45', ['etcdserver: no leader'])).calls, [STATUS])
})
