import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type CutLink, failureTolerance } from '../../../../../runbooks/etcd/cluster/quorum.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { quorumWouldBeLost } from '../../../../../runbooks/etcd/service/restart-checks.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { clusterWith, entry, NO_SSH, onAllMembers, statusWith } from '../health/status/fixture.ts'

for (const [up, voters, cut, tolerance] of [
  ['abc', 3, [], 1],
  ['abc', 3, ['bc'], 0],
  ['abc', 3, ['ab', 'ac', 'bc'], -1],
  ['abcd', 5, [], 1],
  ['abcde', 5, ['de'], 2],
  ['abcde', 5, ['ce', 'de'], 1],
] as const)
  test(`${up} of ${voters} members, without the links [${cut}], tolerate ${tolerance} failures`, () => {
    const cutLinks = cut.map(link => [...link] as CutLink)
    assert.equal(
      failureTolerance(
        [...up].map(name => ({ name })),
        { voters, cutLinks },
      ),
      tolerance,
    )
  })

const drops = (...peers: string[]) => ({
  outputs: { probe_ports: peers.map(peer => `10.0.0.1${peer.slice(-1)}/2380 filtered`).join('\n') },
})

test('the leader does not restart if its followers drop packets, although the metrics show their link', async () => {
  const { members } = await inspect(await clusterWith({ etcd2: drops('etcd3'), etcd3: drops('etcd2') }))
  const [leader, follower] = await Promise.all(members.map(member => quorumWouldBeLost(member)))
  assert.equal(leader?.details.because, 'etcd2 and etcd3 cannot connect to each other')
  assert.equal(follower, undefined)
})

test('a link works if one of its members can connect', async () => {
  assert.equal((await statusWith({ etcd2: drops('etcd3') })).health, 'healthy')
})

test('the first finding names the isolated member', async () => {
  const hosts = { etcd1: drops('etcd3'), etcd2: drops('etcd3'), etcd3: drops('etcd1', 'etcd2') }
  assert.equal((await statusWith(hosts)).findings[0]?.message, 'etcd3 is not connected to etcd1 and etcd2')
})

test('a member of another cluster is not blamed on the network while the majority elects a leader', async () => {
  const electing = { status: { leaderId: '9' }, links: [1, 2] }
  const etcd3 = { status: { clusterId: '8', leaderId: '3' }, list: [entry(3)], links: [] }
  const { findings } = await statusWith({ etcd1: electing, etcd2: electing, etcd3 })
  assert.equal(findings[0]?.kind, 'split-clusters')
})

test('a member that came back alone lacks a leader, not certificates', async () => {
  const etcd1 = {
    error: 'context deadline exceeded',
    outputs: { health_pages: '{"health":"false"}' },
    units: { 'etcd.service': { ActiveState: 'activating' } },
  }
  const { findings } = await statusWith({ etcd1, etcd2: NO_SSH, etcd3: NO_SSH })
  assert.match(
    adviceText(findings[0]!.next),
    /^start it\n.*\ngit pull\nOnly if .*\n.*--from-survivor --without etcd2,etcd3$/,
  )
  assert.equal(findings[2]?.kind, 'no-leader')
})

test(
  '--allow-downtime is not advised if the inventory lacks members, because it would not help',
  slowTest(),
  async () => {
    const { members } = await inspect(await clusterWith(onAllMembers({ list: [1, 2, 3, 4, 5].map(entry) })))
    for (const allowDowntime of [false, true]) {
      const { message, details } = (await quorumWouldBeLost(members[1]!, allowDowntime))!
      assert.match(message, /the inventory does not list etcd4, etcd5/)
      assert.match(adviceText(details.next), /git pull\n.*\n.*status.ts$/)
    }
  },
)

test('the restore is offered although a learner still reports its dead leader', async () => {
  const etcd3 = { status: { isLearner: true }, links: [] }
  const { findings } = await statusWith({ etcd1: NO_SSH, etcd2: NO_SSH, etcd3 })
  assert.match(adviceText(findings[0]!.next), /--from-survivor --without etcd1,etcd2$/)
})
