import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import { readStatus } from '../../../../../../runbooks/etcd/health/status/status.ts'
import { backupScript, configFile, pair, unitFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { fakeCluster } from '../../../../../simulation/fake-hosts.ts'
import { answerer, config, DOWN, demo, entry, type Hosts, NOW, onAllMembers, statusWith } from './fixture.ts'

const STALLED = { outputs: { probe_commit: 'stalled' } }
const UNASKED = { outputs: { probe_commit: 'unknown', etcdctl_error: 'Error: context deadline exceeded' } }
const WITHOUT_SETTINGS = {
  ...UNASKED,
  files: {
    [pair('server').certificate]: {},
    [pair('peer').certificate]: {},
    [pair('client').certificate]: {},
  },
  texts: {
    [configFile]: undefined!,
    [unitFile]: `# ${MANAGED}\nExecStart=/etcd --config-file=${configFile}`,
  },
}

const urgent = async (hosts: Hosts, size = 3): Promise<string[]> => {
  const spec = { ...demo, loadBalancers: [], members: demo.members.slice(0, size) }
  const { findings } = await statusWith(hosts, spec)
  return findings.flatMap(({ level, message, next }) =>
    level === 'fail' ? `${message}\n${adviceText(next)}` : [],
  )
}

for (const links of [[1], [1, 2], [1, 2, 3]])
  test(`if no member of ${links.length} commits, status offers a restore and no replacement`, async () => {
    const findings = await urgent(onAllMembers({ ...STALLED, links, list: links.map(entry) }), links.length)
    assert.match(findings[0]!, /no quorum.*09-restore.ts --from-survivor/s)
    assert.doesNotMatch(findings.join(), /--replace|empty disk/)
  })

test('if only the leader commits, status offers a restore and no replacement', async () => {
  const findings = await urgent({ etcd2: STALLED, etcd3: STALLED })
  assert.match(findings[0]!, /--from-survivor/)
  assert.doesNotMatch(findings.join(), /--replace/)
})

test('if no member can be asked, status offers neither a restore nor a replacement', async () => {
  assert.doesNotMatch((await urgent(onAllMembers(UNASKED))).join(), /09-restore|--replace/)
})

for (const [fault, etcd2] of Object.entries({
  'cannot be asked': UNASKED,
  'does not apply its raft log': { status: { raftIndex: 9000 } },
}))
  test(`status offers to replace a serving member that ${fault}`, async () => {
    assert.match((await urgent({ etcd2 }))[0]!, /--replace etcd2$/)
  })

test('status names the deleted settings of a running member, and offers to replace it', async () => {
  const [first] = await urgent({ etcd2: WITHOUT_SETTINGS })
  assert.match(first!, /^etcd2 runs, but \/etc\/etcd\/etcd.yaml is missing.*--replace etcd2$/s)
  assert.doesNotMatch(first!, /05-pki/)
})

test('a single member without its settings gets a repair that needs no other member', async () => {
  const [first] = await urgent({ etcd1: { ...WITHOUT_SETTINGS, links: [], list: [entry(1)] } }, 1)
  assert.match(first!, /is missing.*04-cluster/s)
})

test('a full disk is listed before the member that it has stopped', async () => {
  const findings = await urgent({ etcd2: { ...DOWN, outputs: { 'df -Pk': 'overlay 100 100 0 100% /' } } })
  assert.match(findings.join(), /100 % full.*etcd2 does not answer/s)
})

test('a deleted certificate is listed before the member that it has stopped', async () => {
  const texts = { [configFile]: config().replace('/c,', `${pair('server').certificate},`) }
  const [first] = await urgent({ etcd2: { ...DOWN, texts } })
  assert.match(first!, /^etcd2 has no server certificate.*05-pki.*--replace etcd2$/s)
})

/** A stopped member with these IDs in its write-ahead log. */
const stopped = (id: number, clusterId: number) => ({
  ...DOWN,
  units: { 'etcd.service': { ActiveState: 'inactive' } },
  outputs: { log_header: `08 01 10 05 1a 04 08 0${id} 10 0${clusterId}` },
})

test('a stopped majority is a choice next to a member that was restored by hand', async () => {
  const [first] = await urgent({
    etcd1: { status: { clusterId: '8' }, outputs: { current_revision: '5' } },
    etcd2: stopped(2, 7),
    etcd3: stopped(3, 7),
  })
  assert.match(first!, /must choose.*etcd2, etcd3 \(not running.*--keep etcd1\n.*--keep etcd2,etcd3$/s)
})

test('a majority that counts a copy of another member is kept by a restore, because --replace refuses it', async () => {
  const [first] = await urgent({
    etcd1: { status: { clusterId: '8' }, id: '9', outputs: { current_revision: '5' } },
    etcd2: { status: { leaderId: '2' } },
    etcd3: { status: { leaderId: '2' }, id: '1' },
  })
  assert.match(first!, /must choose.*--keep etcd2,etcd3/s)
})

test('a member that was removed by hand needs no choice', async () => {
  assert.doesNotMatch((await urgent({ etcd3: stopped(9, 7) })).join(), /must choose/)
})

test('members of three clusters are not a majority, so status offers the restore', async () => {
  const [first] = await urgent({ etcd1: stopped(1, 7), etcd2: stopped(2, 8), etcd3: stopped(3, 9) })
  assert.match(first!, /^(?!.*04-cluster).*different clusters.*--from-survivor$/s)
})

test('deleted settings are written before a copy is replaced, and not on that copy', async () => {
  const etcd3 = { ...WITHOUT_SETTINGS, ...stopped(1, 7), files: { [backupScript(demo)]: {} } }
  const [copy, settings] = await urgent({ etcd2: WITHOUT_SETTINGS, etcd3 })
  assert.match(copy!, /--limit etcd2\n.*\n.*--replace etcd3$/)
  assert.match(settings!, /--limit etcd2$/)
})

test('status reads again if the members elect a leader during its first read', async () => {
  const units = { 'etcd.service': { ActiveState: 'inactive' } }
  const copy = { ...DOWN, units, outputs: { log_header: '08 01 10 d5 05 1a 04 08 01 10 07' } }
  const asked = new Set<string>()
  const cluster = await fakeCluster(demo, host => query => {
    const isFirst = query.includes('member_status') && !asked.has(host.name)
    if (isFirst) asked.add(host.name)
    const answer = answerer(
      host,
      host.name === 'etcd3' ? copy : { status: { leaderId: isFirst ? '0' : '1' } },
    )
    return answer instanceof Function ? answer(query) : undefined
  })
  assert.equal((await readStatus(cluster, undefined, NOW)).findings[0]?.kind, 'copied-data')
})
