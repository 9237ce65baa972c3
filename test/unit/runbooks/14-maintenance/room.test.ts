import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import maintenance from '../../../../runbooks/14-maintenance.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { ACCIDENTS } from '../../../simulation/disasters/accidents.ts'
import { siteOf } from '../../../simulation/disasters/disaster.ts'
import { simulateHosts } from '../../../simulation/disasters/hosts.ts'
import { runningEtcd } from '../../../simulation/etcd.ts'
import { type More, simulate } from '../../../simulation/simulation.ts'

// What the checks of the disk space allow and advise next to a second fault.

const full = async (more?: More) => {
  const w = simulate(cluster(), more)
  await w.run(({ members, ensure }) => ensure('Start', members, () => [runningEtcd]))
  w.fill()
  return w
}

test('without an alarm, a database at its quota keeps its old revisions', async () => {
  const w = await full()
  Object.assign(w.database, { alarm: false, used: 1e8 })
  await w.run(maintenance)
  assert.match(w.log.join(), /defrag/)
  assert.doesNotMatch(w.log.join(), /compact/)
})

test('without a compaction, a member whose disk cannot be read does not keep the alarm', async () => {
  const w = await full()
  for (const m of w.machines.values()) m.loaded = 'quota-backend-bytes: 3000000000'
  w.switchOff('etcd3')
  await w.run(maintenance, ['--without', 'etcd3'])
  assert.equal(w.database.alarm, false)
})

test('the full disk of a stalled member does not stop the other members', async () => {
  const w = await full({
    output: (_, script, host) =>
      script.startsWith('probe_commit') && host.name === 'etcd3' ? 'stalled' : undefined,
  })
  w.machines.get('etcd3')!.free = 0
  await w.run(maintenance)
  assert.equal(w.database.alarm, false)
})

test('during an alarm, a defragmentation needs room for only one log file', async () => {
  const w = await full()
  Object.assign(w.database, { used: 1e6, compacted: 7 })
  for (const m of w.machines.values()) m.free = 70e6
  await w.run(maintenance)
  assert.deepEqual([w.database.alarm, w.log.join().match(/etcdctl \S+ defrag/g)?.length], [false, 3])
})

const FROZEN: More = {
  output: (_, script, { name }) =>
    name === 'etcd3' && script.startsWith('member_status') ? 'timeout' : undefined,
}

for (const answer of ['open', 'filtered'])
  test(`a frozen member whose peer port is ${answer} needs only room for the compaction`, async () => {
    const w = await full(FROZEN)
    w.forge((_, query, honest) => (query.endsWith('10.0.0.13/2380') ? `10.0.0.13/2380 ${answer}` : honest))
    w.machines.get('etcd3')!.free = 2063e6
    await assert.rejects(w.run(maintenance), { exit: 5, message: /^etcd3 has .* a compaction needs 2.1 GB/ })
    assert.doesNotMatch(w.log.join(), /compact/)
    w.machines.get('etcd3')!.free = 2065e6
    await w.run(maintenance)
    assert.equal(w.database.alarm, false)
  })

test('without a compaction, the full disk of a frozen member does not keep the alarm', async () => {
  const w = await full(FROZEN)
  for (const m of w.machines.values()) m.loaded = 'quota-backend-bytes: 3000000000'
  w.machines.get('etcd3')!.free = 0
  await w.run(maintenance)
  assert.equal(w.database.alarm, false)
})

test('a database that stays full next to a frozen member gets the restart of that etcd as advice', async () => {
  const w = await full(FROZEN)
  // A compaction frees nothing.
  w.forge((_, query, honest) => (/^change .*(compact|defrag)/s.test(query) ? { code: 0 } : honest))
  const { message, details }: Problem = await w.run(maintenance).catch(error => error)
  assert.equal(message, 'The database is still full')
  assert.match(adviceText(details.next), /etcd hangs on etcd3.*\nssh \S+ systemctl restart etcd$/)
})

test('a frozen etcd at another address does not show the disk of the member', async () => {
  const w = await full(FROZEN)
  w.machines.get('etcd3')!.peerUrl = 'http://10.0.0.99:2380'
  await assert.rejects(w.run(maintenance), { exit: 5, message: /etcd3 runs, but this run cannot read/ })
})

for (const [faults, isOffered] of [
  [['no ssh'], true],
  [['no ssh', 'off'], false],
  [['no ssh', 'off', undefined, undefined], true],
  [['no ssh', 'no ssh', 'off', undefined], false],
] as const) {
  const size = faults.length > 2 ? faults.length + 1 : 3
  test(`${size} members, ${faults.filter(Boolean).join(', ')}: the advice ${isOffered ? 'offers' : 'does not offer'} to switch a member off`, async () => {
    const hosts = await simulateHosts(size)
    ACCIDENTS['full database'](hosts.nodes[0]!, hosts)
    hosts.settle()
    for (const [at, fault] of faults.entries()) if (fault) ACCIDENTS[fault](hosts.nodes[at + 1]!)
    const without = hosts.nodes.flatMap(({ name, away }) => (away ? name : [])).join()
    // The simulation answers for all peer ports.
    hosts.simulation.forge((_, query, honest) =>
      /probe_ports \S+12\/2380$/.test(query) ? '10.0.0.12/2380 open' : honest,
    )
    const problem = await siteOf(hosts).run('14-maintenance', ['--without', without])
    assert.match(String(problem?.message), /cannot read its free space/)
    assert.equal(adviceText(problem!.next).includes('switch it off'), isOffered)
  })
}
