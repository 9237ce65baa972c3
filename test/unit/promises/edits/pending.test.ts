import assert from 'node:assert/strict'
import { test } from 'node:test'
import preflight from '../../../../runbooks/00-preflight.ts'
import startCluster from '../../../../runbooks/04-cluster.ts'
import pki from '../../../../runbooks/05-pki.ts'
import haproxy from '../../../../runbooks/07-haproxy.ts'
import backup from '../../../../runbooks/08-backup.ts'
import upgrade from '../../../../runbooks/10-upgrade.ts'
import members from '../../../../runbooks/11-members.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import monitoring from '../../../../runbooks/15-monitoring.ts'
import reboot from '../../../../runbooks/18-reboot.ts'
import all from '../../../../runbooks/all.ts'
import { remarkText } from '../../../simulation/advice.ts'
import { assertWorks } from '../../../simulation/all-settings.ts'
import { sampleOf } from '../../../simulation/kill.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { findingsOf } from '../../runbooks/etcd/launcher/guards/fixture.ts'
import { restarted, secured, withEtcd } from '../fixture.ts'
import { clusterWith, editOf, needsOf, titleOf } from './fixture.ts'
import { ROWS } from './rows.ts'

// Each of 00 to 08 runs alone while an edit is pending. It may refuse, but must not break what works.
// All rows need KILL_AT=all. Otherwise the keys that several runbooks share and a sample run.

const SHARED = /^(etcd\.\w+Port|haproxy.port|install\.(bin|directory)|members.etcd3.address)$/
const sample = sampleOf(ROWS, 120)

for (const row of ROWS.filter(row => SHARED.test(row.key) || sample.includes(row)))
  test(`no single runbook breaks the cluster with ${titleOf(row)}`, needsOf(row), async () => {
    for (const runbook of all.includes!) {
      const { w, refusal } = await clusterWith(row.given)
      await refusal(runbook, editOf(row))
      assert.doesNotThrow(() => assertWorks(w.machines), runbook.name)
    }
  })

const NEW_PORT = { 'etcd.clientPort': 2479 }
const NAMES_ALL = /etcd.clientPort is 2479 in the inventory, but 2379 on .*all.ts --allow-downtime/s

test('04-cluster starts stopped members with their old port, and then names all.ts', async () => {
  for (const stopped of [['etcd2'], ['etcd1', 'etcd2', 'etcd3']]) {
    const { w, refusal } = await clusterWith()
    for (const name of stopped) w.machines.get(name)!.runs = false
    assert.match(await refusal(startCluster, NEW_PORT), NAMES_ALL)
    assertWorks(w.machines)
  }
})

test('status and 12-rotate-certificates name a pending port', async () => {
  const { w, inventory, refusal } = await clusterWith()
  assert.match(String(await findingsOf(w, inventory(NEW_PORT))), NAMES_ALL)
  assert.match(await refusal(rotate, NEW_PORT), NAMES_ALL)
})

test('all.ts asks first before it closes the client port', async () => {
  const { w, run } = await clusterWith()
  await run(all, NEW_PORT, '--allow-downtime')
  assert.match(w.asked[0]!, /^Clients that use port 2379 of a member must change to 2479/)
})

test('08-backup --now uses the installed program while a port or a version is pending', async () => {
  const w = await secured()
  for (const edit of [{ clientPort: 2479 }, { version: '3.6.16' }]) {
    await w.run(backup, ['--now'], withEtcd(w.demo, edit))
    assert.deepEqual(
      w.log.splice(0).map(line => line.split(' ')[1]),
      ['touch', 'systemctl'],
    )
  }
})

test('07-haproxy follows the members that have moved, before the last member moves', slowTest(), async () => {
  const { w, run } = await clusterWith()
  const moved = Object.fromEntries([1, 2, 3].map(at => [`members.etcd${at}.address`, `10.1.0.1${at}`]))
  await run(pki, moved)
  await run(startCluster, moved, '--limit', 'etcd2,etcd3')
  await run(haproxy, moved)
  await run(all, moved)
  assertWorks(w.machines)
})

test('the firewall allows the old address of a member until it has moved', async () => {
  const { w, run } = await clusterWith({ 'firewall.tool': 'nftables' })
  const moved = { 'members.etcd3.address': '10.1.0.13' }
  const allowed = () =>
    w.machines
      .get('etcd1')!
      .files.get('/etc/etcd-runbooks/firewall.nft')!
      .text!.match(/\S+13(?= tcp dport 2380)/g)
  await run(preflight, moved)
  assert.deepEqual(allowed(), ['10.0.0.13', '10.1.0.13'])
  await run(all, moved)
  assert.deepEqual(allowed(), ['10.1.0.13'])
})

for (const [runbook, edit, old] of [
  [members, { 'members.etcd3.address': '10.1.0.13' }, /firewall.nft: .*10\.0\.0\.13/],
  [monitoring, { 'etcd.metricsPort': 2481 }, /firewall.nft: .*2381/],
] as const)
  test(`${runbook.name} removes the old firewall rule for ${Object.keys(edit)}`, async () => {
    const { run, look, before } = await clusterWith({ 'firewall.tool': 'nftables' })
    assert.match(before.join('\n'), old)
    await run(runbook, edit)
    assert.deepEqual(
      look().filter(line => old.test(line)),
      [],
    )
  })

const NEW_ADDRESS = { 'members.etcd3.address': '10.1.0.13' }
const NEW_PEER_ADDRESS = { 'members.etcd3.peerAddress': '10.2.0.13' }
const NAMES_MEMBERS = /new address for etcd3.*11-members/s

for (const [runbook, edit, advice] of [
  [haproxy, { ...NEW_ADDRESS, ...NEW_PEER_ADDRESS }, NAMES_MEMBERS],
  [upgrade, NEW_ADDRESS, NAMES_MEMBERS],
  [upgrade, NEW_PEER_ADDRESS, NAMES_MEMBERS],
  [reboot, NEW_PORT, NAMES_ALL],
  [reboot, { virtualAddress: '10.0.0.20' }, /lb1 does not listen at .*all.ts/s],
] as const)
  test(`${runbook.name} refuses a pending ${Object.keys(edit).join(' and ')}`, async () => {
    const { refusal } = await clusterWith()
    assert.match(await refusal(runbook, edit, '--dry-run'), advice)
  })

test('all.ts names the services that a removed load balancer still runs', async () => {
  const { w, run } = await clusterWith()
  w.events.length = 0
  await run(all, { loadBalancers: undefined })
  assert.match(
    w.events.flatMap(event => (event.event === 'warning' ? remarkText(event) : [])).join(),
    /old lb1.*disable --now haproxy.*disable --now keepalived/s,
  )
})

test('all.ts takes back new ports that only one member has', async () => {
  const { w, run, look, before } = await clusterWith({ 'firewall.tool': 'nftables' })
  w.onRequest(() => assert.ok(!restarted(w).length, 'interrupted'))
  await assert.rejects(run(all, { ...NEW_PORT, 'etcd.peerPort': 2480 }, '--allow-downtime'), /interrupted/)
  w.onRequest(() => {})
  await run(all)
  assert.deepEqual(look().sort(), before.toSorted())
})
