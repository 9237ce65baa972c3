import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../../runbooks/04-cluster.ts'
import maintenance from '../../../../../runbooks/14-maintenance.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { refusesWrites } from '../../../../../runbooks/etcd/cluster/writes.ts'
import { dataDirectory } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { cannotRestart } from '../../../../../runbooks/etcd/service/restart-checks.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started, withConfig } from '../../../../simulation/started.ts'

const changed = withConfig('snapshot-count: 5000')
const quota = (bytes: number) => withConfig(`quota-backend-bytes: ${bytes}`)

/** A running cluster. `replies` overrides what the commit probe prints on a member. */
const probed = async (initial = withConfig()) => {
  const replies: Record<string, string> = {}
  const w = await started(initial, {
    output: (_, script, host) => (script.startsWith('probe_commit') ? replies[host.name] : undefined),
  })
  return { ...w, replies }
}

for (const name of ['etcd1', 'etcd2', 'etcd3'])
  test(`no member is restarted or defragmented while the disk of ${name} hangs`, slowTest(), async () => {
    const w = await probed()
    w.replies[name] = 'stalled'
    for (const book of [cluster, maintenance])
      await assert.rejects(w.run(book, [], changed), {
        exit: 5,
        message: new RegExp(`${name} cannot commit writes`),
      })
    assert.deepEqual(w.log, [])
  })

for (const [outcome, addresses] of Object.entries({
  'stays up with its old address': `2: eth0    inet ${withConfig().members[1]!.address}/24`,
  'stays up if its addresses are unknown': '',
  'restarts without its old address': '2: eth0    inet 10.0.0.52/24',
}))
  test(`a stalled member that moves ${outcome}`, async () => {
    const before = withConfig()
    let isMoving = false
    const w = await started(before, {
      output: (_, script, host) => {
        if (!isMoving || host.name !== 'etcd2') return
        if (script.startsWith('ip -o addr')) return addresses
        if (script.startsWith('probe_commit')) return 'stalled'
      },
    })
    isMoving = true
    const members = before.members.with(1, {
      ...before.members[1]!,
      address: '10.0.0.52',
      peerAddress: '10.0.0.52',
    })
    await w.run(
      async run => {
        const problem = await cannotRestart((await inspect(run.cluster)).members[1]!)
        assert.equal(/cannot commit writes/.test(problem?.message ?? ''), outcome.startsWith('stays up'))
      },
      [],
      { ...before, members },
    )
  })

test('no member is restarted or defragmented during a CORRUPT alarm', slowTest(), async () => {
  const w = await probed()
  for (const alarm of ['alarm:CORRUPT ', 'memberID:3 alarm:CORRUPT ']) {
    w.database.otherAlarm = alarm
    for (const book of [cluster, maintenance])
      await assert.rejects(w.run(book, [], changed), { exit: 5, message: /CORRUPT alarm/ })
  }
  assert.deepEqual(w.log, [])
})

test('the last check of all.ts passes only if the cluster accepts writes', slowTest(), async () => {
  const w = await probed()
  const finish = () => w.run(async run => run.check('Writes', refusesWrites(await inspect(run.cluster))))
  const { probes } = w.counts
  await finish()
  assert.equal(w.counts.probes - probes, 3 + 1, 'only one member is probed')
  w.replies.etcd1 = 'stalled'
  await finish()
  w.fill()
  await assert.rejects(finish(), { exit: 1, message: /refuses writes/ })
  Object.assign(w.replies, { etcd2: 'stalled', etcd3: 'unknown' })
  await assert.rejects(finish(), { exit: 1, message: /Cannot write/ })
})

for (const [title, wanted, message] of [
  ['a quota below the database size', quota(1e9), /new quota .* too small/],
  ['a quota just above the database size', quota(3.1e9), /new quota .* too small/],
  ['removing a quota that the database needs', withConfig(), /default quota .* too small/],
] as const)
  test(`${title} is refused, also in a dry run`, async () => {
    const w = await probed(quota(8e9))
    for (const machine of w.machines.values()) machine.size = 3e9
    for (const words of [['--dry-run'], []])
      await assert.rejects(w.run(cluster, words, wanted), { exit: 5, message })
    assert.deepEqual(w.log, [])
  })

test('the quota is checked again after the question', async () => {
  const w = await probed()
  w.onAsked(w.fill)
  await assert.rejects(w.run(cluster, [], quota(1e8)), { exit: 5, message: /too small/ })
})

test('a stopped cluster is not started with a quota below the database size', async () => {
  const initial = withConfig()
  const w = await probed(initial)
  for (const member of initial.members) {
    const path = `${dataDirectory(initial, member)}/member/snap/db`
    w.write(member.name, path, '')
    w.machines.get(member.machine)!.files.get(path)!.size = 1e9
    w.crash(member.name)
  }
  await assert.rejects(w.run(cluster, [], quota(5e8)), { exit: 5, message: /too small/ })
})

test('a quota may be lowered if the database fits, and raised by any amount', slowTest(), async () => {
  const w = await probed()
  assert.ok(await w.run(cluster, [], quota(1e8)))
  for (const machine of w.machines.values()) machine.size = 1e8
  assert.ok(await w.run(cluster, [], quota(1.05e8)))
})
