import assert from 'node:assert/strict'
import { test } from 'node:test'
import { livenessOf } from '../../../../../runbooks/etcd/cluster/liveness.ts'
import { hasQuorum } from '../../../../../runbooks/etcd/cluster/quorum.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { differentMembers, listsEveryMember } from '../../../../../runbooks/etcd/health/other-members.ts'
import { bootstrapMarker } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { clusterWith, DOWN, demo, entry, type Hosts, NO_SSH, statusWith } from '../health/status/fixture.ts'

const SILENT = { outputs: { probe_ports: '10.0.0.13/2380 filtered' } }
const OPEN = { outputs: { probe_ports: '10.0.0.13/2380 open' } }

const CASES: [string, Hosts, string][] = [
  ['reports its own status', { etcd1: SILENT, etcd2: SILENT, etcd3: SILENT }, 'alive'],
  ['answers only one peer', { etcd1: SILENT, etcd2: OPEN, etcd3: NO_SSH }, 'alive'],
  ['has links, but answers no peer', { etcd1: SILENT, etcd2: SILENT, etcd3: NO_SSH }, 'unknown'],
  ['has one link left', { etcd1: { ...SILENT, links: [2] }, etcd2: SILENT, etcd3: NO_SSH }, 'unknown'],
  ['has no link', { etcd1: { links: [2] }, etcd2: { links: [1] }, etcd3: NO_SSH }, 'dead'],
]
for (const [title, hosts, expected] of CASES)
  test(`a member that ${title} is ${expected}`, async () => {
    const state = await inspect(await clusterWith(hosts))
    assert.equal(await livenessOf(state, state.lists[0]!.members[2]!), expected)
  })

test('a learner is not a vote, so a commit proves a voter that has no link', async () => {
  const list = [entry(1), { ...entry(2), isLearner: true }, entry(3)]
  const etcd2 = { links: [1], status: { isLearner: true } }
  const state = await inspect(await clusterWith({ etcd1: { list, links: [2] }, etcd2, etcd3: NO_SSH }))
  assert.equal(await livenessOf(state, state.lists[0]!.members[2]!), 'unknown')
})

/** The inventory gives etcd2 and etcd3 new machines. The old machines drop new connections. */
const replaced = {
  ...demo,
  members: demo.members.map((member, at) =>
    at ? { ...member, address: `10.0.0.3${at}`, peerAddress: `10.0.0.3${at}` } : member,
  ),
}
const withLinks = (...links: number[]) => ({
  etcd1: { links, outputs: { probe_ports: '10.0.0.12/2380 filtered\n10.0.0.13/2380 filtered' } },
  etcd2: DOWN,
  etcd3: DOWN,
})

test('old machines that may still run stop a restore onto new machines, and dead machines do not', async () => {
  const mayRun = await inspect(await clusterWith(withLinks(2, 3), replaced))
  assert.match((await differentMembers(mayRun))!.message, /another address for etcd2, etcd3/)
  assert.equal(await listsEveryMember(mayRun), false)
  const commitsWithoutLinks = await inspect(await clusterWith(withLinks(), replaced))
  assert.match((await differentMembers(commitsWithoutLinks))!.message, /another address for etcd2, etcd3/)
  const stalled = { links: [], outputs: { probe_commit: 'stalled' } }
  const dead = await inspect(await clusterWith({ ...withLinks(), etcd1: stalled }, replaced))
  assert.deepEqual([await differentMembers(dead), await listsEveryMember(dead)], [undefined, true])
})

test('during a bootstrap, no member counts as running at another address', async () => {
  const texts = { [bootstrapMarker(demo, demo.members[1]!)]: 'demo-1' }
  const state = await inspect(await clusterWith({ ...withLinks(2, 3), etcd2: { ...DOWN, texts } }, replaced))
  assert.equal(await listsEveryMember(state), true)
})

test('a member that commits proves quorum, so status advises no restore', async () => {
  const stalled = { links: [1], outputs: { probe_commit: 'stalled' } }
  const hosts = { etcd1: { links: [2] }, etcd2: stalled, etcd3: NO_SSH }
  assert.equal(await hasQuorum(await inspect(await clusterWith(hosts))), true)
  const { findings, summary } = await statusWith(withLinks(2, 3), replaced)
  assert.doesNotMatch(summary + adviceText(findings.map(({ next }) => next)), /09-restore|no writes/)
})
