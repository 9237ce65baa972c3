import assert from 'node:assert/strict'
import { test } from 'node:test'
import { memberTable } from '../../../../../../runbooks/etcd/health/status/rows.ts'
import { readStatus } from '../../../../../../runbooks/etcd/health/status/status.ts'
import { member } from '../../../../../simulation/cluster-spec.ts'
import { clusterWith, DOWN, demo, entry, type Hosts, NO_SSH, onAllMembers, statusWith } from './fixture.ts'

const NO_LEADER = { status: { leaderId: '0' }, list: false } as const
const ONLY_HEALTH_PAGE = { ...DOWN, outputs: { health_pages: '{"health":"true"}' } }
const alarm = (...errors: string[]) => ({ etcd1: { status: { errors } } })
const ofFive = (...links: number[]) => ({ etcd1: { list: [1, 2, 3, 4, 5].map(entry), links } })
const DEAD_FIFTH = { outputs: { 'probe_ports 10.0.0.15/2380': '10.0.0.15/2380 filtered' } }
const LEARNER = {
  etcd1: { list: [entry(1), entry(2), { ...entry(3), isLearner: true }] },
  etcd3: { status: { isLearner: true } },
}

/** The pattern matches `health, role of etcd3: summary`. */
const CASES: [string, Hosts, RegExp][] = [
  ['all serve', {}, /^healthy, follower: 3 of 3 members serve. The cluster tolerates 1 failure$/],
  ['one is down', { etcd3: DOWN }, /^degraded, down: 2 of 3 members serve. One more failure stops writes$/],
  ['one is stalled', { etcd3: { outputs: { probe_commit: 'stalled' } } }, /^degraded, follower: 2 of 3/],
  [
    'two are down',
    { etcd1: { outputs: { probe_commit: 'unknown' } }, etcd2: DOWN, etcd3: DOWN },
    /Only 1 of 3 members serves. Quorum needs 2, so/,
  ],
  [
    'two accept no new connection, but the third commits',
    { etcd2: NO_SSH, etcd3: NO_SSH },
    /: 1 of 3 members serves and commits writes. So other members run too/,
  ],
  ['no leader', { ...onAllMembers(DOWN), etcd3: NO_LEADER }, /^degraded, no leader: No member serves/],
  ['none answers', { ...onAllMembers(DOWN), etcd3: NO_SSH }, /^down, unreachable: No member serves/],
  ['none is reachable', onAllMembers(NO_SSH), /^down, .* the state of the cluster is unknown$/],
  [
    'only ssh fails',
    { etcd1: { outputs: { etcdctl_at: 'serves' } }, etcd3: NO_SSH },
    /^degraded, unreachable: 3 of 3/,
  ],
  ['a machine is off, but its link still shows', { etcd3: NO_SSH }, /^degraded, unreachable: 2 of 3/],
  ['two clusters', { etcd3: { status: { clusterId: '8' } } }, /^degraded, .* form 2 different clusters/],
  [
    'two followers are not connected',
    { etcd2: { links: [1] }, etcd3: { links: [1] } },
    /^degraded, .* may stop writes$/,
  ],
  ['a learner', LEARNER, /^healthy, learner: 2 of 2 members serve. One more/],
  ['one unlisted member is connected', ofFive(2, 3, 5), /^degraded, .* 4 of 5 .* 1 failure$/],
  [
    'an unlisted member is off, but its link still shows',
    { ...onAllMembers(DEAD_FIFTH), etcd1: { ...ofFive(4, 5).etcd1, ...DEAD_FIFTH } },
    /4 of 5 .* 1 failure$/,
  ],
  ['two unlisted members are connected', ofFive(4, 5), /5 of 5 .* 2 failures$/],
  [
    'NOSPACE',
    alarm('memberID:1 alarm:NOSPACE', 'memberID:2 alarm:NOSPACE'),
    /reads. The alarm NOSPACE stops/,
  ],
  ['CORRUPT', alarm('alarm:CORRUPT'), /^degraded, .* CORRUPT stops writes$/],
  ['only health pages answer', onAllMembers(ONLY_HEALTH_PAGE), /^degraded, unknown: 3 of 3 members serve/],
  ['only TLS answers', onAllMembers({ error: 'x509: bad' }), /: 3 running members cannot be queried$/],
]
for (const [title, hosts, pattern] of CASES)
  test(`status summary: ${title}`, async () => {
    const { health, members, summary } = await statusWith(hosts)
    assert.match(
      `${health}, ${members[2]?.role}: ${summary.replace(/\. (lb1|No backup) is .*/, '')}`,
      pattern,
    )
  })

for (const count of [1, 2])
  test(`status summary: ${count} load balancers`, async () => {
    const loadBalancers = ['lb1', 'lb2']
      .slice(0, count)
      .map((name, at) => member(name, `10.0.0.2${at + 1}`, { role: 'loadBalancer' }))
    const { summary } = await statusWith({ lb2: NO_SSH }, { ...demo, loadBalancers })
    assert.equal(
      /lb1 is the only load balancer, so its clients tolerate no failure/.test(summary),
      count === 1,
    )
  })

test('status summary: a single member', async () => {
  const single = { ...demo, members: demo.members.slice(0, 1), loadBalancers: [] }
  const { summary } = await statusWith({ etcd1: { list: [entry(1)] } }, single)
  assert.equal(summary, '1 of 1 members serves. If it fails, writes stop. No backup is off the members')
})

test('a row has the documented fields, and a member that does not answer keeps its ID', async () => {
  const [leader, down, away] = (await statusWith({ etcd2: DOWN, etcd3: NO_SSH })).members
  assert.deepEqual(JSON.parse(JSON.stringify(leader)), {
    member: 'etcd1',
    role: 'leader',
    id: '1',
    version: '3.5.33',
    scheme: 'https',
    clusterId: '7',
    healthy: true,
    revision: '42',
    raftTerm: 2,
    raftIndex: 100,
    raftAppliedIndex: 100,
    dbSize: 20_480,
    dbSizeInUse: 16_384,
    quota: 1_000_000,
    unit: { state: 'active', result: 'success', restarts: 0 },
    pendingRestart: false,
    bootstrapping: false,
    certificates: [],
    diskUsed: 25,
    backends: { lb1: 'up' },
  })
  assert.deepEqual([down?.id, away?.id, away?.said], ['2', '3', 'nothing answered'])
})

test('--limit shows and judges only its hosts and the cluster as a whole', async () => {
  const cluster = await clusterWith({ etcd3: DOWN })
  const { health, members, loadBalancers } = await readStatus(cluster, cluster.members.slice(0, 1))
  assert.deepEqual([health, members.length, loadBalancers.length], ['healthy', 1, 0])
  assert.equal((await readStatus(cluster, cluster.members.slice(2))).health, 'degraded')
})

test('the table at the end of a run never fails the run', async () => {
  const { rows } = await memberTable(await clusterWith({ etcd2: NO_SSH, etcd3: NO_LEADER, lb1: NO_SSH }))
  assert.equal(rows.map(([, , , role]) => role).join(), 'leader,down,down')
})

test('authentication that is off is urgent, unless the inventory has authentication: false', async () => {
  const USERS = 'users {"users":["team"]}\nuser team {"roles":["root"]}\ncomplete'
  const withClients = { ...demo, access: { team: { all: true, read: [], write: [] } } }
  for (const [spec, answer, expected] of [
    [withClients, 'off', /^degraded authentication-off .*1 failure$/],
    [withClients, '', /^healthy authentication-unknown /],
    [withClients, 'on', /^healthy {2}.*1 failure$/],
    [{ ...withClients, authentication: false }, 'off', /^healthy {2}.*Authentication is off/],
    [demo, 'off', /^degraded authentication-off /],
    [
      { ...demo, authentication: false },
      'off',
      /^healthy {2}.*Authentication is off: every client has full access$/,
    ],
  ] as const) {
    const { health, findings, summary } = await statusWith(
      onAllMembers({ outputs: { auth_state: answer, users_and_roles: USERS } }),
      { ...spec, loadBalancers: [] },
    )
    assert.match(
      `${health} ${findings.flatMap(({ kind }) => (kind.startsWith('auth') ? kind : []))} ${summary.replace(/\. No backup is .*/, '')}`,
      expected,
    )
  }
})
