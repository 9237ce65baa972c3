import assert from 'node:assert/strict'
import { test } from 'node:test'
import { adviceText } from '../../../simulation/advice.ts'
import { ACCIDENTS } from '../../../simulation/disasters/accidents.ts'
import { assertRecovered, recover, siteOf } from '../../../simulation/disasters/disaster.ts'
import { simulateHosts } from '../../../simulation/disasters/hosts.ts'
import { slowTest } from '../../../simulation/slow.ts'

const CUT = /^etcd1 and etcd3 cannot connect to each other$/

const withBackup = async () => {
  const hosts = await simulateHosts(3)
  hosts.backups.set(hosts.nodes[0]!, [hosts.saveSnapshot(hosts.nodes[0]!)])
  return hosts
}

test(
  'the advice recovers two survivors of five members that cannot connect to each other',
  slowTest(),
  async () => {
    const commands = await recover({
      size: 5,
      events: [
        ['isolated', 4],
        ['gone', 2, 3, 5],
      ],
    })
    assert.match(commands.join(', '), /reconnect etcd\d, 09-restore --from-survivor/)
  },
)

for (const words of [['--snapshot', 'latest'], ['--from-survivor'], ['--from-survivor', '--dry-run']])
  test(`a cut link stops a restore before any change: ${words.join(' ')}`, async () => {
    const hosts = await withBackup()
    for (const node of hosts.nodes.slice(1)) ACCIDENTS['empty disk'](node, hosts)
    ACCIDENTS['cut link'](hosts.nodes[0]!, hosts)
    const site = siteOf(hosts)
    await site.status()
    const before = site.state()
    const error = await site.run('09-restore', words)
    assert.match(String(error?.message), CUT)
    assert.equal(site.state(), before)
  })

test('a link that fails during the question stops no member', async () => {
  const hosts = await withBackup()
  hosts.simulation.onAsked(() => ACCIDENTS['cut link'](hosts.nodes[0]!, hosts))
  const error = await siteOf(hosts).run('09-restore', ['--snapshot', 'latest'])
  assert.match(String(error?.message), CUT)
  assert.ok(hosts.nodes.every(hosts.runs))
})

test(
  'a link that fails after the stop is named, and does not keep the majority down',
  slowTest(),
  async () => {
    const hosts = await withBackup()
    const [first, , third] = hosts.nodes
    const others = hosts.nodes.slice(0, 2)
    const site = siteOf(hosts)
    // The restored data has a revision bump.
    third!.blocks.has = peer => others.includes(peer) && Boolean(hosts.dataOf(first!)?.bump)
    for (const words of [['--snapshot', 'latest'], []]) {
      const error = await site.run('09-restore', words)
      assert.match(String(error?.message), CUT)
      assert.match(adviceText(error!.next), /nft list ruleset.*resume:.*09-restore/s)
      assert.ok(others.every(hosts.commits))
    }
    third!.blocks = new Set()
    assert.ifError(await site.run('09-restore', []))
    assertRecovered(hosts, 10, ['09-restore'])
  },
)
