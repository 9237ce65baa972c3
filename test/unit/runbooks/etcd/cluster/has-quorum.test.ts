import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasQuorum } from '../../../../../runbooks/etcd/cluster/quorum.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { clusterWith, DOWN, type Hosts, NO_SSH, onAllMembers } from '../health/status/fixture.ts'

const STALLED = { outputs: { probe_commit: 'stalled' } }
const NO_LEADER = { status: { leaderId: '0' } }

// biome-ignore format: one state on each line
const STATES: [string, Hosts, boolean][] = [
  ['one member is down', { etcd3: DOWN }, true],
  ['one member is stalled', { etcd3: STALLED }, true],
  ['etcdctl cannot ask any member', onAllMembers({ outputs: { probe_commit: 'unknown' } }), true],
  ['a stalled member is connected to two members without ssh', { ...onAllMembers(NO_SSH), etcd3: STALLED }, true],
  ['a stalled member is alone', { ...onAllMembers(NO_SSH), etcd3: { ...STALLED, links: [] } }, false],
  ['only a stalled member reports a leader', { ...onAllMembers(NO_LEADER), etcd3: STALLED }, false],
  ['only the leader commits', { etcd2: STALLED, etcd3: STALLED }, false],
  ['all members report a leader, but are stalled', onAllMembers(STALLED), false],
  ['no member has a leader', onAllMembers(NO_LEADER), false],
]

for (const [title, hosts, expected] of STATES)
  test(`the cluster has ${expected ? 'quorum' : 'no quorum'} if ${title}`, async () => {
    assert.equal(await hasQuorum(await inspect(await clusterWith(hosts))), expected)
  })
