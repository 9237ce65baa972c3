import assert from 'node:assert/strict'
import { test } from 'node:test'
import { adviceText } from '../../../../simulation/advice.ts'
import { snapshotOf } from '../../../../simulation/backups.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { restorable } from '../../09-restore/restorable.ts'
import {
  DOWN,
  demo,
  entry,
  type Hosts,
  NO_SSH,
  type Overrides,
  onAllMembers,
  statusWith,
} from './status/fixture.ts'

// These log lines are from etcd 3.5.30.
const TORN = '{"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch"}'
const SET_BACK = 'panic: tocommit(37) is out of range [lastIndex(17)]'
const cannotOpen = (error: string) =>
  `{"level":"panic","msg":"failed to open database","error":"${error}"}\npanic: failed to open database`

const crashes = (log: string, outputs = {}, ActiveState = 'activating'): Overrides => ({
  ...DOWN,
  units: { 'etcd.service': { ActiveState, SubState: 'auto-restart' } },
  outputs: { last_start: log, ...outputs },
})
const NO_LEADER = { status: { leaderId: '0' } }
const NO_LINKS = { ...NO_LEADER, links: [] }
const DROPS_PACKETS = {
  ...NO_LEADER,
  outputs: { probe_ports: '10.0.0.11/2380 filtered\n10.0.0.12/2380 filtered' },
}
const at = (id: number, revision: number, probe_commit = ''): Overrides => ({
  outputs: {
    member_status: `id ${id}\nversion 3.6.17\nhasLeader 1\nisLeader ${Number(id === 1)}\nrevision ${revision}\nlink 1\nlink 2\nlink 3`,
    probe_commit,
  },
})
/** etcd1 and etcd2. The leader reads this revision. */
const majorityThatReads = (revision: number) => ({
  etcd1: { outputs: { ...at(1, 10).outputs, 'get health': `"revision":${revision}` } },
  etcd2: at(2, 10),
})
const findings = async (hosts: Hosts) =>
  (await statusWith(hosts)).findings
    .map(({ message, next }) => `${message} → ${adviceText(next)}`.replaceAll('\n', ' '))
    .join('\n')

const FAULTS: [string, Hosts, RegExp][] = [
  [
    'a newer member that starts after a majority was set back',
    {
      ...majorityThatReads(10),
      etcd3: { ...at(3, 28, 'unknown'), units: { 'etcd.service': { ActiveState: 'activating' } } },
    },
    /^.*must choose.*etcd3 \(revision 28/,
  ],
  [
    'one torn log',
    { etcd3: crashes(TORN) },
    /^etcd3 .* corrupt write-ahead log → replace etcd3.* zx runbooks\/11/,
  ],
  [
    'three torn logs',
    onAllMembers(crashes(TORN)),
    /^etcd1 .* corrupt write-ahead log → zx \S+ --from-survivor\n/,
  ],
  [
    'three corrupt databases',
    onAllMembers(crashes(cannotOpen('invalid database'))),
    /^.*database → zx \S+ --snapshot/,
  ],
  [
    'one member that was set back',
    { etcd3: crashes(SET_BACK) },
    /^etcd3 .*04-cluster.* zx runbooks\/11-members.ts --replace etcd3\n/,
  ],
  ['an unknown error', { etcd3: crashes('fatal error: fault') }, /^etcd3 .*04-cluster.* --replace etcd3\n/],
  [
    'a majority that was set back',
    { ...majorityThatReads(10), etcd3: at(3, 28, 'stalled') },
    /^.*must choose.*etcd3 \(revision 28.*--keep etcd3.*--replace etcd3\n(?!etcd3)/,
  ],
  [
    'a newer member that follows an older majority',
    { ...majorityThatReads(10), etcd3: at(3, 13) },
    /^.*must choose.*etcd3 \(revision 13.*--keep etcd3/,
  ],
  [
    'a torn log and a machine that is off',
    { etcd1: NO_LEADER, etcd2: NO_SSH, etcd3: crashes(TORN) },
    /first bring back etcd2.*--from-survivor --without etcd2/,
  ],
  [
    'a torn log and a cut network',
    { etcd1: NO_LINKS, etcd2: NO_LINKS, etcd3: crashes(TORN) },
    /etcd1, etcd2 have all keys.*port 2380/,
  ],
  [
    'a torn log and a cut that the metrics do not show yet',
    { etcd1: DROPS_PACKETS, etcd2: DROPS_PACKETS, etcd3: crashes(TORN) },
    /etcd1, etcd2 have all keys.*port 2380/,
  ],
]
for (const [name, hosts, expected] of FAULTS)
  test(`status has the recovery for ${name}`, async () => assert.match(await findings(hosts), expected))

test('status offers no replacement without quorum', async () =>
  assert.doesNotMatch(await findings({ etcd1: NO_LEADER, etcd2: DOWN, etcd3: DOWN }), /--replace/))

const HARMLESS: [string, Hosts][] = [
  ['a wrong owner', { etcd3: crashes(cannotOpen('permission denied')) }],
  ['the error of an earlier start', { etcd3: crashes(`${TORN}\npanic: another cause`) }],
  ['a log that etcd has loaded since', { etcd3: crashes(TORN, { current_revision: '7' }) }],
  [
    'a key that names a fault',
    { etcd3: crashes('{"level":"fatal","msg":"failed","key":"invalid database"}') },
  ],
  ['a stopped unit', { etcd3: crashes(TORN, {}, 'inactive') }],
  ['an old member that can still vote', { etcd1: NO_LEADER, etcd2: NO_SSH, etcd3: crashes(SET_BACK) }],
  ['a follower that was read after the leader', { ...majorityThatReads(11), etcd3: at(3, 11) }],
  ['a leader with a hung disk', { etcd1: at(1, 10, 'stalled'), etcd3: at(3, 11, 'stalled') }],
]
for (const [name, hosts] of HARMLESS)
  test(`${name} is not a reason to replace data`, async () =>
    assert.doesNotMatch(await findings(hosts), /cannot start: it has|must choose/))

for (const [name, revision, clusterId, usesBackup] of [
  ['a backup with a higher revision', 10, 'a1', true],
  ['a higher backup if the cluster ID is unknown', 10, '', true],
  ['the survivor if no backup is newer', 9, 'a1', false],
  ['the survivor if the backup is from an earlier cluster', 10, 'b2', false],
] as const)
  test(`with three torn logs, --from-survivor restores ${name}`, slowTest(), async () => {
    const w = restorable()
    for (const m of w.machines.values()) m.runs = false
    w.journal = TORN
    w.loggedClusterId = clusterId
    const backup = snapshotOf(1, { revision, clusterId: 'a1' })
    w.addBackup('etcd2', backup)
    await w.restore(['--from-survivor'])
    assert.ok(w.holds((usesBackup ? backup : snapshotOf(50)).manifest))
    assert.equal(JSON.stringify(w.events).includes('--keep'), usesBackup)
  })

test('a single member without a leader is restored from its own data', async () => {
  const etcd1 = { ...NO_LEADER, outputs: { current_revision: '7' } }
  const single = { ...demo, members: demo.members.slice(0, 1), loadBalancers: [] }
  const [first] = (await statusWith({ etcd1 }, single)).findings
  assert.match(adviceText(first!.next), /added by mistake.*--from-survivor$/s)
})

test('two damaged members of five are replaced in one run, because each blocks the join of the other', async () => {
  const ids = [1, 2, 3, 4, 5]
  const members = ids.map(id => {
    const [name, address] = [`etcd${id}`, `10.0.0.1${id}`]
    return { ...demo.members[0]!, name, machine: name, address, peerAddress: address }
  })
  const hosts = { ...onAllMembers({ list: ids.map(entry) }), etcd4: crashes(TORN), etcd5: crashes(TORN) }
  const [first] = (await statusWith(hosts, { ...demo, members, loadBalancers: [] })).findings
  assert.match(adviceText(first!.next), /^replace etcd4, etcd5.*--replace etcd4,etcd5$/s)
})
