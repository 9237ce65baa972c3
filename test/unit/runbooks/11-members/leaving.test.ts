import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { HostSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { targetFiles } from '../../../../runbooks/etcd/network/scrape-targets.ts'
import { leavingHosts } from '../../../../runbooks/tasks/11-members/leaving.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { cluster, member as host } from '../../../simulation/cluster-spec.ts'
import { asked, listOf, serving } from '../../../simulation/fake-members.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { lose, smaller } from '../../promises/fixture.ts'
import { restorable } from '../09-restore/restorable.ts'

test('an unlisted member leaves after the cluster name is typed, and its host is retired', async () => {
  const w = restorable(3, ({ etcd }) => Object.assign(etcd, { walBase: '/wal' }))
  const metrics = '/var/lib/prometheus/node-exporter/etcd.prom'
  w.write(
    'etcd3',
    metrics,
    'etcd_backup_last_success_timestamp_seconds{cluster="demo",etcd_cluster="demo",member="etcd3"} 1',
  )
  w.write('etcd3', 'enabled etcd-backup.timer', '')
  const wanted = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  await w.join(wanted)
  assert.deepEqual(w.asked, [
    'etcd3 will leave the cluster. This logs in to etcd3 (10.0.0.13), and stops etcd there. The data is renamed, not deleted. Any writes that the other members lack are discarded.',
  ])
  assert.deepEqual([...w.listed.get('old')!], ['etcd1', 'etcd2'])
  assert.deepEqual(
    w.log.flatMap(line => /^etcd3: rename_data (\S+)/.exec(line)?.[1] ?? []),
    ['/wal/etcd3.wal/wal', '/var/lib/etcd/etcd3.etcd'],
  )
  assert.doesNotMatch(w.left()[2]!, /enabled|etcd\.prom|runs: true/)
  assert.equal(await w.join(wanted), 0)
})

test('no member leaves if another member goes down while the question is open', async () => {
  const w = restorable()
  w.onAsked(() => w.crash('etcd2'))
  await assert.rejects(
    w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) }),
    /only 1 of 2 members/,
  )
  assert.deepEqual(w.log, [])
})

test('a lost member is replaced before a healthy member leaves, as the refusal advises', async () => {
  const w = restorable()
  lose(w, 'etcd2')
  const refusal = await w.join(smaller(w)).catch(error => error)
  assert.match(adviceText(refusal.details.next), /keep etcd3 in the inventory/)
  await w.join()
  await w.join(smaller(w))
  assert.deepEqual([w.wrong, [...w.listed.get('old')!].sort()], [[], ['etcd1', 'etcd2']])
})

test('every run names 15-monitoring until the targets of Prometheus are current', async () => {
  const directory = temporaryFolder()
  const w = restorable(3, spec => {
    spec.monitoring.from = ['10.0.0.5']
    spec.inventory = { ...spec.inventory, directory }
  })
  const adviceWith = async (members: HostSpec[]) => {
    mkdirSync(`${directory}/monitoring/demo`, { recursive: true })
    for (const [name, text] of Object.entries(targetFiles({ ...w.cluster, members })))
      writeFileSync(`${directory}/monitoring/demo/${name}`, text)
    await w.join()
    return adviceText(w.next())
  }
  assert.match(await adviceWith(w.cluster.members.slice(1)), /15-monitoring/)
  assert.doesNotMatch(await adviceWith(w.cluster.members), /15-monitoring/)
})

test('a member that the cluster has under another name, at an address of the inventory, does not leave', async () => {
  const of = cluster({}, [host('etcd1', 'fd00::1')])
  const at = (address: string) =>
    asked(of, [serving(2, 1, { list: listOf(['old']).replace('10.0.0.11:2380', address) })], leavingHosts)
  assert.deepEqual(await at('[fd00::1]:2380'), [])
  assert.equal((await at('[fd00::2]:2380'))[0]?.name, 'old')
})

test('two members leave in one run when the second one is the leader', async () => {
  const w = restorable(5)
  w.listed.set('old', new Set(['etcd2', 'etcd1', 'etcd3', 'etcd4', 'etcd5']))
  await w.join({ ...w.cluster, members: w.cluster.members.slice(2) })
  assert.deepEqual([...w.listed.get('old')!], ['etcd3', 'etcd4', 'etcd5'])
})

test('the host of a removed member is retired, also if an election follows the removal', async () => {
  const w = restorable()
  const list = w.listed.get('old')!
  list.delete = name => {
    w.machines.get('etcd2')!.runs = false
    setTimeout(() => Object.assign(w.machines.get('etcd2')!, { runs: true }), 50)
    return Set.prototype.delete.call(list, name)
  }
  await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
  assert.match(w.left()[2]!, /etcd3\.etcd\.before-TIME\/member: old$/m)
})

test('a member stops before its removal, unless the removal needs its vote', async () => {
  for (const [size, first] of [
    [3, 'systemctl stop etcd.service'],
    [2, 'member remove'],
  ] as const) {
    const w = restorable(size)
    await w.join({ ...w.cluster, members: w.cluster.members.slice(0, -1) })
    assert.equal(/systemctl stop etcd.service|member remove/.exec(w.log.join())?.[0], first)
  }
})

/** ssh does not reach etcd3, and the probe of its client port has this output. */
const withClientPort = (answer?: string) => {
  const w = restorable(3, undefined, {
    output: (_, script) => (script === 'probe_ports 10.0.0.13/2379' ? answer : undefined),
  })
  w.switchOff('etcd3')
  return w
}

test('a member that may serve, but that ssh does not reach, leaves only with --clients-updated', async () => {
  for (const answer of ['10.0.0.13/2379 open', undefined]) {
    const w = withClientPort(answer)
    const wanted = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
    await assert.rejects(w.join(wanted), { exit: 5, message: /^Cannot see the clients of etcd3/ })
    await w.join(wanted, ['--clients-updated'])
    assert.deepEqual([...w.listed.get('old')!], ['etcd1', 'etcd2'])
  }
})

test('a machine that has just lost power leaves without --clients-updated, although its links look alive', async () => {
  const w = withClientPort('10.0.0.13/2379 filtered')
  await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
  assert.deepEqual([...w.listed.get('old')!], ['etcd1', 'etcd2'])
})
