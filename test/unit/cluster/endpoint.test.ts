import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { queryEndpoint } from '../../../lib/cluster/endpoint.ts'
import type { Host } from '../../../lib/core/host.ts'
import { render, type Script } from '../../../lib/core/script.ts'
import { shellFunctions } from '../../../lib/ssh/connection.ts'
import { cluster } from '../cluster-spec.ts'
import { temporaryFolder } from '../temporary-folder.ts'

const directory = temporaryFolder()
const server = createServer().listen(0, '127.0.0.1')
after(() => server.close())
await once(server, 'listening')

/** Queries a member with this status, and returns the calls of etcdctl. */
const asked = async (version: string, errors: string[] = []) => {
  const own = cluster({ clientPort: (server.address() as AddressInfo).port })
  const log = join(directory, 'log')
  const status = { header: { cluster_id: 1, member_id: 2, raft_term: 3 }, version, leader: 2, errors }
  const program = join(directory, 'etcdctl')
  writeFileSync(
    program,
    `#!/bin/sh
while :; do case $1 in --*) shift ;; *) break ;; esac; done
echo "$@" >>${log}
case "$*" in
  *status*) echo warned >&2; echo '${JSON.stringify([{ Status: status }])}' ;;
  member*) echo '{"header":{},"members":[{"ID":2,"name":"etcd1"}]}' ;;
  *) echo '[{"health":false}]' ;;
esac
`,
  )
  chmodSync(program, 0o755)
  writeFileSync(log, '')
  const output = (script: Script) =>
    spawnSync('dash', ['-c', `${shellFunctions()}\n${render(script).text}`], {
      encoding: 'utf8',
      env: { PATH: `${directory}:${process.env.PATH}` },
    }).stdout
  const host = { ...own.members[0]!, cluster: own, output } as unknown as Host
  return { answer: await queryEndpoint(host), calls: readFileSync(log, 'utf8').trim().split('\n') }
}
const STATUS = 'endpoint status -w json'
const LIST = 'member list -w json'
const HEALTH = 'endpoint health -w json'

test('from etcd 3.5 on, the member list is the health check', async () => {
  const { answer, calls } = await asked('3.5.30')
  assert.deepEqual(calls, [STATUS, LIST])
  assert.deepEqual([answer.scheme, answer.healthy, answer.members?.[0]?.name], ['http', true, 'etcd1'])
})

test('etcd 3.4 needs a separate health check', async () => {
  const { answer, calls } = await asked('3.4.45')
  assert.deepEqual(calls, [STATUS, LIST, HEALTH])
  assert.equal(answer.healthy, false)
})

test('a member without a leader gets no linearizable read', async () => {
  assert.deepEqual((await asked('3.4.45', ['etcdserver: no leader'])).calls, [STATUS])
})
