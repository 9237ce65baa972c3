import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { firstFailure } from '../../../../../lib/errors/problem.ts'
import { withTimestamp } from '../../../../../runbooks/etcd/cluster/bootstrap-token.ts'
import { renamedCluster, severalClusters } from '../../../../../runbooks/etcd/cluster/identity.ts'
import { unfinishedOperation } from '../../../../../runbooks/etcd/cluster/unfinished-operation.ts'
import { newerData, pendingUpgrade } from '../../../../../runbooks/etcd/health/minor-version.ts'
import { differentMembers } from '../../../../../runbooks/etcd/health/other-members.ts'
import { url } from '../../../../../runbooks/etcd/inventory/formats.ts'
import { operationMarker } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { notReady } from '../../../../../runbooks/etcd/service/prerequisites.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { clusterOf } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked, listOf, serving, withData } from '../../../../simulation/fake-members.ts'

const three = clusterOf(3)
const UNITS = '/etc/systemd/system'

test('an unfinished restore is refused with the command that resumes it', async () => {
  const mark = operationMarker(three, three.members[1]!)
  const found = (text?: string) =>
    asked(three, [{}, { texts: { [mark]: text } }], unfinishedOperation) as Promise<Problem>
  assert.equal(await found(), undefined)
  const { exit, message, details } = await found(
    '{"format":1,"again":"09-restore.ts --without etcd3","stage":"stopping","timestamp":"20261121T080000Z"}\n',
  )
  assert.deepEqual([exit, message], [5, '09-restore is not finished on etcd2'])
  assert.equal(adviceText(details.next), 'resume it:\nzx runbooks/09-restore.ts --without etcd3')
  assert.match((await found('{"aga')).message, /^09-restore is not finished on etcd2/)
})

const ALL = ['etcd1', 'etcd2', 'etcd3']
/** Three members that serve, whose leader lists these names. */
const listing = (names: string[]) => [serving(1, 3, { list: listOf(names) }), serving(2, 3), serving(3, 3)]
const identity = async (answers: Answers[]) =>
  (await asked(three, answers, state => firstFailure(severalClusters(state), differentMembers(state))))
    ?.message ?? ''

test('a matching member list passes, also with a member that never started, as does a stopped cluster', async () => {
  for (const answers of [listing(ALL), listing([...ALL, '']), []]) assert.equal(await identity(answers), '')
})

test('an unlisted member, a missing member and a split cluster are refused', async () => {
  assert.match(await identity(listing([...ALL, 'etcd9'])), /a member etcd9 that the inventory does not list/)
  assert.match(await identity(listing(['etcd1', 'etcd2'])), /^etcd3 is not a member of the cluster/)
  const other = serving(3, 3, { list: listOf(['', '', 'etcd3'], { id: '5' }) })
  assert.equal(await identity(listing(ALL).with(2, other)), 'The members belong to different clusters')
})

test('equal cluster IDs do not make one cluster', async () => {
  const withDefaults = ALL.map(name => serving(1, 0, { list: listOf([name]) }))
  const forced = [
    serving(1, 0, { list: listOf(['etcd1']) }),
    serving(2, 3, { list: listOf(ALL) }),
    serving(3, 3),
  ]
  for (const answers of [withDefaults, forced])
    assert.equal(await identity(answers), 'The members belong to different clusters')
  assert.equal(await asked(three, forced, ({ lists }) => lists[0]!.members.length), 3)
})

test('two leaders during an election are one cluster', async () => {
  assert.equal(await identity(listing(ALL).with(1, serving(2, 3, { list: listOf(ALL) }))), '')
})

test('a follower provides the member list if the leader is unlisted', async () => {
  const led = [2, 3].map(n =>
    serving(n, 3, { outputs: { 'member list': listOf(['etcd9', 'etcd2', 'etcd3']) } }),
  )
  assert.match(await identity([{}, ...led]), /has a member etcd9/)
})

test('another minor version is refused, and another patch version is not', async () => {
  const runs = (...versions: string[]) =>
    asked(
      three,
      versions.map((version, at) => {
        const { outputs } = serving(at + 1, 3)
        const page = outputs!.member_status!.replace('3.5.33', version)
        return serving(at + 1, 3, { outputs: { member_status: page } })
      }),
      cluster => firstFailure(newerData(cluster), pendingUpgrade(cluster)),
    )
  assert.equal(await runs('3.5.9', '3.5.9', '3.5.9'), undefined)
  assert.equal(await runs('3.5.30', '3.6.14', '3.5.30'), undefined)
  const problem = await runs('3.4.23', '3.4.45', '3.4.23')
  assert.equal(problem?.message, 'etcd2 runs etcd 3.4.45; 3.5.33 is another minor version')
  assert.match(adviceText(problem.details.next), /10-upgrade\.ts\nTo keep .* set etcd.version to 3\.4\.45 /)
})

test('a stopped member needs its unit, user, binary and data directory', async () => {
  const ready: Answers = {
    texts: { [`${UNITS}/etcd.service`]: '# Managed by etcd-runbooks' },
    files: { '/opt/etcd/3.5.33/etcd': { mode: '0755' }, '/var/lib/etcd/etcd1.etcd': {} },
    outputs: { getent: 'etcd' },
  }
  const check = async (rest: Answers) =>
    (await asked(three, [{ ...ready, ...rest }], ({ members }) => notReady(members[0]!)))?.details
  assert.equal(await check({}), undefined)
  assert.match(adviceText((await check({ texts: {} }))?.next), /^zx runbooks\/02-unit\.ts\n/)
  assert.match((await check({ outputs: {} }))?.because ?? '', /^it has no user etcd yet/)
  assert.match(adviceText((await check({ files: {} }))?.next), /^zx runbooks\/01-install\.ts\n/)
  assert.equal(await check({ texts: {}, unit: { ActiveState: 'active' } }), undefined)
})

test('a majority that lost its peer addresses gets the commands that add them again', async () => {
  const asks = (before: string, now: string, isServing = false) => {
    const answers = [1, 2, 3].map(n => {
      const texts = {
        '/etc/etcd/etcd.yaml': `initial-advertise-peer-urls: ${url('https', before + n, 2380)}`,
      }
      const outputs = { 'ip -o addr': `2: ens3 inet ${now}${n}/24` }
      const stopped = { files: withData(three, n - 1), texts, outputs }
      return isServing ? serving(n, 3, stopped) : stopped
    })
    return asked(three, answers, severalClusters)
  }
  const refusal = await asks('10.9.0.1', '10.0.0.1')
  assert.match(refusal?.message ?? '', /^etcd1, etcd2, etcd3 lost the peer addresses/)
  const onEtcd2 = (problem: typeof refusal) =>
    adviceText(problem?.details.next).match(/(?<=^ssh 10.0.0.12 ).*/gm)
  assert.deepEqual(onEtcd2(refusal), [
    'ip address add 10.9.0.12/32 dev ens3',
    'ip route add 10.9.0.11 dev ens3 src 10.9.0.12',
    'ip route add 10.9.0.13 dev ens3 src 10.9.0.12',
  ])
  assert.deepEqual(onEtcd2(await asks('fd00::1', '10.0.0.1')), [
    'ip address add fd00::12/128 dev ens3 nodad',
    'ip route add fd00::11 dev ens3 src fd00::12',
    'ip route add fd00::13 dev ens3 src fd00::12',
  ])
  assert.equal(await asks('10.9.0.1', '10.9.0.1'), undefined, 'they still have them')
  assert.equal(await asks('10.9.0.1', '10.0.0.1', true), undefined, 'they serve')
  assert.equal(await asks('10.0.0.1', '10.0.0.1'), undefined, 'nothing has moved')
})

test('another cluster token is refused, but the timestamp of a bootstrap does not count', async () => {
  const check = (token: string) => {
    const texts = { '/etc/etcd/etcd.yaml': `# Managed by etcd-runbooks\ninitial-cluster-token: ${token}` }
    return asked(three, [{ files: withData(three, 0), texts }], renamedCluster)
  }
  assert.equal(await check(withTimestamp('demo-1')), undefined)
  // A run can be killed before it has removed the token of a discovery service.
  for (const token of ['http://10.0.0.9:2379/v2/keys/discovery/c76f', 'c7'.repeat(16)])
    assert.equal(await check(token), undefined)
  assert.match(String(await check('other')), /member of other, not of demo-1/)
})
