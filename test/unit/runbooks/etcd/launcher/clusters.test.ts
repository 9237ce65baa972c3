import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Of } from '../../../../../lib/output/events.ts'
import { selectClusters } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../../../runbooks/etcd/inventory/load.ts'
import { ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { needs } from '../../../../simulation/needs.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { writable } from '../../../../simulation/writable.ts'
import { localSsh } from '../../../lib/ssh/local-ssh.ts'

const root = fileURLToPath(new URL('../../../../../', import.meta.url))

const INVENTORY = `clusters:
  away: { members: { etcd1: 10.0.9.1 } }
  wrong: { members: { etcd1: 10.0.1.1 }, pki: { clientCa: { certificate: no.crt, key: no.key } } }
  new: { members: { etcd1: 10.0.2.1 } }
`

/** Runs a runbook on local clusters, one of which is unreachable. Returns the exit code and the output. */
const run = async (t: TestContext, name: string, ...words: string[]) => {
  const { folder } = localSsh(t)
  const ssh = readFileSync(`${folder}/ssh`, 'utf8')
  const away = 'case "$*" in *10.0.9.*) echo "connect to host: No route to host" >&2; exit 255 ;; esac'
  writeFileSync(`${folder}/ssh`, ssh.replace('\n', `\n${away}\n`))
  writeFileSync(`${folder}/hosts.yaml`, INVENTORY)
  await ensureCa(writable(selectClusters(load(`${folder}/hosts.yaml`), 'away')[0]!), 'client', new Date())
  const options = ['--hosts', `${folder}/hosts.yaml`, '--json', ...words]
  const { status: exit, stdout } = spawnSync(`${root}bin/zx`, [`${root}runbooks/${name}.ts`, ...options])
  const events = String(stdout)
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line))
  const all: Of<'clusters'> | undefined = events.find(({ event }) => event === 'clusters')
  return { exit, events, rows: all?.clusters.map(row => [row.cluster, row.exit, row.health]) }
}

test(
  'an unreachable cluster and a cluster with missing files do not stop the other clusters',
  slowTest(needs('root')),
  async t => {
    const { exit, events, rows } = await run(t, '05-pki', '--dry-run', '--cluster', 'all')
    assert.deepEqual(rows, [
      ['away', 3, 'down'],
      ['wrong', 2, undefined],
      ['new', 10, 'down'],
    ])
    assert.equal(exit, 3)
    assert.deepEqual([events.at(-1).event, events.at(-1).exit, events.at(-1).cluster], ['end', 3, undefined])
  },
)

test('a command line that is wrong for one cluster touches none', slowTest(needs('root')), async t => {
  const { exit, events } = await run(t, 'all', '--dry-run', '--cluster', 'all', '--confirm-cluster', 'new')
  assert.equal(exit, 2)
  assert.match(events[0].message, /^--confirm-cluster new does not match the selected cluster/)
  assert.deepEqual(
    events.map(({ event }) => event),
    ['error', 'end'],
  )
})

test(
  'the advice for an unreachable host uses only options that the runbook has',
  slowTest(needs('root')),
  async t => {
    const { exit, events } = await run(t, '13-client-access', '--cluster', 'away')
    assert.equal(exit, 3)
    assert.doesNotMatch(JSON.stringify(events), /--without/)
  },
)

test(
  'status shows all clusters by default, and its advice names the cluster',
  slowTest(needs('root')),
  async t => {
    const { events, rows } = await run(t, 'status')
    assert.equal(rows?.length, 3)
    assert.match(JSON.stringify(events), /zx runbooks\/\S+ --hosts \S+ --cluster new/)
  },
)
