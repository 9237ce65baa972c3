import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Runbook } from '../../../../lib/steps/run.ts'
import memberBook from '../../../../runbooks/11-members.ts'
import { renderConfig } from '../../../../runbooks/etcd/config/formats.ts'
import { configFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { cannotJoin } from '../../../../runbooks/tasks/11-members/joining.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { asked, serving, withData } from '../../../simulation/fake-members.ts'
import { killedRuns, moments } from '../../../simulation/kill.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { edited, withEtcd } from '../../promises/fixture.ts'
import { restorable } from '../09-restore/restorable.ts'

const { path } = snapshotOf(0)
type World = ReturnType<typeof restorable>
const member = (w: World, at: number) => w.cluster.members[at]!
const machine = (w: World, name: string) => w.machines.get(name)!

/** Replaces a member's machine with an empty, prepared machine. */
const lose = (w: World, at: number) => {
  w.wipe(member(w, at).name)
  w.furnish(member(w, at), false)
}

/** A second run gives the same result after a kill at any command, also with a reboot. */
const killedAnywhere = async (make: () => Promise<World>) => {
  const whole = await make()
  const before = whole.counts.commands
  await whole.join()
  assert.equal(await whole.join(), 0)
  const points = moments(whole.counts.commands - before, 2)
  for await (const { w, at } of killedRuns(points, make, w => w.join())) {
    if (at % 3 === 0) w.reboot()
    await w.join()
    assert.deepEqual([w.wrong, w.left()], [[], whole.left()], `killed after ${at} commands`)
  }
}

test('a member that a restore left out joins empty, and its old data is kept', slowTest(), async () => {
  const without = async () => {
    const w = restorable()
    w.switchOff('etcd3')
    machine(w, 'etcd3').runs = false
    await w.restore(['--snapshot', path, '--without', 'etcd3'])
    // It starts on its old data, and finds no peer.
    w.switchOn('etcd3')
    machine(w, 'etcd3').runs = true
    return w
  }
  const w = await without()
  await w.join()
  assert.deepEqual(w.wrong, [])
  assert.equal(w.keysOf(member(w, 2)), w.keysOf(member(w, 0)))
  assert.match(w.left()[2]!, /etcd3\.etcd\.before-TIME\/member: old$/m)
  await killedAnywhere(without)
})

test('a pending setting does not block a replacement, and restarts no other member', async () => {
  const w = restorable()
  lose(w, 1)
  const limits: (string[] | undefined)[] = []
  const script: Runbook['script'] = run =>
    memberBook.script({
      ...run,
      include: async ({ number }, _, limit) =>
        void (number === '04' && limits.push(limit?.map(({ name }) => name))),
    })
  await assert.rejects(
    w.join(withEtcd(w.cluster, { clientPort: 2479 })),
    /restart the members for etcd.clientPort/,
  )
  await w.run({ ...memberBook, script }, [], edited(w.cluster))
  assert.deepEqual([w.keysOf(w.cluster.members[1]!), limits], ['old', [['etcd2']]])
  assert.match(JSON.stringify(w.events), /does not apply them on etcd1, etcd3/)
})

test('a lost machine is replaced in one run', async () => {
  const lost = async () => {
    const w = restorable()
    lose(w, 1)
    return w
  }
  const w = await lost()
  await w.join()
  assert.deepEqual(w.wrong, [])
  assert.equal(w.keysOf(member(w, 1)), 'old')
  assert.match(
    w.asked[0] ?? '',
    /^etcd2 is replaced: .* Until etcd2 votes, the cluster depends on etcd1, etcd3\./,
  )
  await killedAnywhere(lost)
})

test('one question covers all members that join', async () => {
  const w = restorable(5)
  lose(w, 1)
  lose(w, 3)
  await w.join()
  assert.deepEqual([w.wrong, w.asked.length], [[], 1])
  assert.match(w.asked[0]!, /^etcd2 is replaced: .* etcd4 is replaced: .* Add etcd2, etcd4, one at a time\?$/)
})

test('no machine is prepared before the question', async () => {
  const w = restorable()
  w.wipe('etcd2')
  w.closeTerminal()
  const script: Runbook['script'] = run =>
    memberBook.script({ ...run, include: async ({ name }) => assert.fail(`${name} has started`) })
  await assert.rejects(w.run({ ...memberBook, script }), { exit: 2, message: /Add etcd2 now/ })
  assert.deepEqual(w.log, [])
})

test('a member that loses its data after the question gets its own question', async () => {
  const w = restorable(5)
  lose(w, 1)
  w.onAsked(() => w.asked.length === 1 && lose(w, 3))
  await w.join()
  assert.deepEqual(w.asked.join().match(/Add .*?\?/g), ['Add etcd2 now?', 'Add etcd4 now?'])
})

test('a member of the cluster keeps its data, running or not', async () => {
  const w = restorable()
  machine(w, 'etcd3').runs = false
  assert.equal(await w.join(), 0)
  assert.match(w.left()[2]!, /etcd3\.etcd\/member: old$/m)
})

test('a member is not replaced if its data returns while the question is open', async () => {
  const w = restorable()
  lose(w, 1)
  w.onAsked(() => w.furnish(member(w, 1), true))
  await w.join()
  assert.deepEqual(w.log, [])

  lose(w, 1)
  w.onConfirm('Stop etcd on etcd2', () => w.furnish(member(w, 1), true))
  await assert.rejects(w.join(w.cluster, ['--confirm']), /it has its data again/)
  assert.deepEqual(w.log, [])
})

test('a member that serves in another cluster keeps its data', async () => {
  const answers = [serving(1, 1), serving(2, 3, { files: withData(cluster(), 1) })]
  const problem = await asked(cluster(), answers, ({ members }) => cannotJoin(members[1]!))
  assert.equal(problem?.message, 'Not replacing etcd2: it serves in another cluster')
})

test('a dry run shows every step, and quitting at a step of a join stops the run', async () => {
  const w = restorable(5)
  lose(w, 1)
  await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 4) }, [
    '--dry-run',
    '--confirm-cluster',
    'demo',
  ])
  const titles = w.events.flatMap(one => (one.event === 'step-end' && one.changes.length ? one.title : []))
  assert.equal(
    titles.map(title => title.split(' ')[0]).join(),
    'Stop,Add,Write,Start,Promote,Resume,Remove,Stop',
  )
  assert.deepEqual(w.log, [])

  for (const title of titles.slice(0, 6)) {
    const w = restorable()
    lose(w, 1)
    w.quitAt(title)
    await assert.rejects(w.join(w.cluster, ['--confirm']), /Stopped before/)
    assert.deepEqual(w.wrong, [])
  }
})

for (const kind of [
  'learner',
  'voter that never started',
  'voter that is down',
  'voter that is down but linked',
])
  test(`an unlisted ${kind} leaves before another member is replaced`, async () => {
    const w = restorable(5)
    w.wipe('etcd5')
    if (kind === 'learner') w.learners.add('etcd5')
    if (!kind.includes('is down')) w.named.delete('old etcd5')
    if (kind.endsWith('linked')) w.staleLink = w.cluster.members[4]
    lose(w, 1)
    await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 4) })
    assert.deepEqual([...w.listed.get('old')!].sort(), ['etcd1', 'etcd2', 'etcd3', 'etcd4'])
    assert.deepEqual([w.wrong, w.learners.size], [[], 0])
  })

test('two lost members of five are replaced in one run', async () => {
  const w = restorable(5)
  for (const at of [3, 4]) lose(w, at)
  await w.join()
  assert.deepEqual([w.wrong, w.cluster.members.map(w.keysOf)], [[], Array(5).fill('old')])
})

test('two lost members of five are replaced, although the metrics keep the link to the second', async () => {
  const w = restorable(5)
  for (const at of [3, 4]) lose(w, at)
  w.staleLink = member(w, 4)
  await w.join()
  assert.deepEqual([w.wrong, w.cluster.members.map(w.keysOf)], [[], Array(5).fill('old')])
})

test('a leftover learner that the inventory lists becomes a voting member', async () => {
  const w = restorable()
  w.learners.add('etcd3')
  await w.join()
  assert.deepEqual([w.wrong, w.learners.size, w.listed.get('old')!.size], [[], 0, 3])
})

test('a learner that systemd starts while the run reads the hosts stays in the cluster', async () => {
  const wal = '/var/lib/etcd/etcd2.etcd/member/wal'
  let isResumed = false
  const w = restorable(3, undefined, {
    functions: { wait_joined: () => (isResumed ? undefined : 'etcd.service does not stay up') },
    onEvent: event => {
      if (isResumed && event.event === 'step-end' && /can join/.test(event.title)) w.write('etcd2', wal, '')
    },
  })
  lose(w, 1)
  await assert.rejects(w.join(), /failed on etcd2/)
  // The run reads the disk before that start, and the member list after it.
  machine(w, 'etcd2').files.delete(wal)
  isResumed = true
  w.log.length = 0
  await w.join()
  assert.doesNotMatch(w.log.join(), /member remove/)
  assert.deepEqual([w.wrong, w.learners.size], [[], 0])
})

test('a member with a database but no write-ahead log is replaced, and its files are kept', async () => {
  const w = restorable()
  machine(w, 'etcd2').runs = false
  machine(w, 'etcd2').files.delete('/var/lib/etcd/etcd2.etcd/member/wal')
  await w.join()
  assert.deepEqual([w.wrong, machine(w, 'etcd2').runs], [[], true])
  assert.match(w.left()[1]!, /etcd2\.etcd\.before-TIME\/member: old$/m)
})

test('a member that serves without its data directory is not stopped while quorum needs it', async () => {
  const w = restorable()
  machine(w, 'etcd3').runs = false
  const moved = { ...w.cluster, etcd: { ...w.cluster.etcd, dataBase: '/empty' } }
  for (const member of moved.members)
    w.write(member.name, configFile, renderConfig({ cluster: moved, member, phase: 'tls' }))
  await assert.rejects(w.join(moved), /Not replacing etcd1: etcd3 is down/)
  assert.deepEqual(w.log, [])
})

test('one of two members that serves without its data directory gets a way out, not an option', async () => {
  const w = restorable(2)
  const moved = withEtcd(w.cluster, { dataBase: '/empty' })
  for (const member of moved.members)
    w.write(member.name, configFile, renderConfig({ cluster: moved, member, phase: 'tls' }))
  await assert.rejects(w.join(moved, ['--allow-downtime']), /Not replacing etcd1: the other member alone/)
  assert.deepEqual(w.log, [])
})

test('a learner is enabled before its promotion, so a reboot cannot leave a voting member stopped', async () => {
  const w = restorable()
  lose(w, 1)
  await w.join()
  assert.match(w.log.join('\n'), /etcd2: wait_joined.*etcd2: systemctl enable.*member promote/s)
})

test('no member joins a cluster that is nearly full', async () => {
  const w = restorable(3, ({ etcd }) => Object.assign(etcd, { config: { 'quota-backend-bytes': 21_000 } }))
  lose(w, 1)
  await assert.rejects(w.join(), { exit: 5, message: /too full to add a member/ })
  assert.deepEqual(w.log, [])
})

test('no member joins if the writes that it would replay exceed the quota', async () => {
  const w = restorable(3, undefined, {
    output: (_, script) => (script.startsWith('untruncated_log_size') ? '3000000000' : undefined),
  })
  lose(w, 1)
  await assert.rejects(w.join(), { exit: 5, message: /replays all earlier writes.*: 3.0 GB of 2.1 GB/ })
  assert.deepEqual(w.log, [])
})

test('no member joins on a disk that is too small', async () => {
  const w = restorable()
  lose(w, 1)
  w.machines.get('etcd2')!.free = 100e6
  await assert.rejects(w.join(), {
    exit: 5,
    message: /^etcd2 has 100 MB free on \/, but a new member needs 1.0 GB/,
  })
  assert.deepEqual(w.log, [])
})

test('a member that the member list has at localhost gets its address, before any join', async () => {
  for (const joins of [false, true]) {
    const w = restorable()
    w.onLocalhost = ['etcd1']
    if (joins) lose(w, 2)
    await w.join()
    assert.deepEqual([w.onLocalhost, w.wrong], [[], []])
  }
})

test('a member moves in a run of its own if a new member cannot reach its old address', async () => {
  const w = restorable(3, undefined, {
    output: (_, script) =>
      script.startsWith('probe_ports localhost') ? 'localhost/2380 refused' : undefined,
  })
  const old = { ...member(w, 0), peerAddress: 'localhost' }
  w.onLocalhost = ['etcd1']
  w.write('etcd1', configFile, renderConfig({ cluster: w.cluster, member: old, phase: 'tls' }))
  lose(w, 2)
  w.listed.get('old')!.delete('etcd3')
  await assert.rejects(w.join(), { exit: 5, message: /^etcd3 cannot connect to the old address of etcd1/ })
  assert.deepEqual(w.log, [])
})

test('the advice for an unreachable new machine does not leave it out', async () => {
  const w = restorable()
  lose(w, 2)
  w.switchOff('etcd3')
  const { exit, details } = await w.join().catch(error => error)
  assert.equal(exit, 3)
  assert.doesNotMatch(adviceText(details.next), /--limit etcd/)
  assert.match(adviceText(details.next), /With --limit, the run would skip/)
})
