import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { binary, dataDirectory } from '../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { commandsOf, killedRuns, moments } from '../../../simulation/kill.ts'
import { shellFunctions } from '../../../simulation/sandbox.ts'
import { Killed } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { restorable } from './restorable.ts'

const { path, manifest } = snapshotOf(0)
const RESTORE = ['--snapshot', path]
type World = ReturnType<typeof restorable>

/** The hosts and functions of a run, in order. */
const calls = ({ log }: World) => log.map(line => line.split(' ').slice(0, 2).join(' '))

/** Kills a run after each command. A second run must reach the same state as an undisturbed run. */
const killedAnywhere = async (
  make: () => Promise<World>,
  words: string[],
  meanwhile: (w: World) => void = () => {},
  most = Number.POSITIVE_INFINITY,
) => {
  const whole = await make()
  const restore = (w: World) => w.restore(words)
  const count = Math.min(most, await commandsOf(whole, restore))
  for (const isRebooted of [false, true]) {
    for await (const { w, at } of killedRuns(moments(count, isRebooted ? 23 : 7), make, restore)) {
      if (isRebooted) w.reboot()
      meanwhile(w)
      await restore(w)
      assert.deepEqual(w.wrong, [], `killed after ${at} commands`)
      assert.deepEqual(w.left(), whole.left(), `killed after ${at} commands`)
    }
  }
}

test('all members get the keys of the snapshot in a new cluster, and keep their old data', async () => {
  const w = restorable()
  await w.restore(RESTORE)
  assert.deepEqual(w.wrong, [])
  const [keys] = w.cluster.members.map(w.keysOf)
  assert.match(keys!, new RegExp(`^restored ${manifest.sha256} demo-1-\\d{8}T\\d{6}Z$`))
  assert.deepEqual(w.cluster.members.map(w.keysOf), [keys, keys, keys])
  for (const left of w.left()) {
    assert.match(left, /etcd\.before-TIME\/member: old$/m)
    assert.doesNotMatch(left, /restoring|\.restore\/|paused/)
  }
  assert.match(w.asked.join(), /^The snapshot is demo-etcd1.*etcd1, etcd2, etcd3 will stop/s)
})

test('a restore clears the failures of the backups from the outage', async () => {
  const w = restorable(3, undefined, { functions: { 'systemctl reset-failed etcd-backup*': () => {} } })
  await w.restore(RESTORE)
  const cleared = w.log.filter(line => /reset-failed.*etcd-backup/.test(line)).map(line => line.split(':')[0])
  assert.deepEqual(cleared.sort(), ['etcd1', 'etcd2', 'etcd3'])
})

test('a restore names only the old data that exists', async () => {
  for (const [lost, expected] of [
    [['etcd2'], ['etcd1', 'etcd3']],
    [['etcd1', 'etcd2', 'etcd3'], []],
  ] as string[][][]) {
    const w = restorable()
    for (const host of w.cluster.members) w.write(host.name, dataDirectory(w.cluster, host), '')
    for (const host of w.cluster.members.filter(({ name }) => lost!.includes(name))) {
      w.wipe(host.name)
      w.furnish(host, false)
    }
    await w.restore(RESTORE)
    const note = w.events.find(event => event.event === 'note' && event.message.startsWith('The old data'))
    assert.deepEqual(Object(note).message?.match(/etcd\d(?=:\S+before-)/g) ?? [], expected)
    assert.equal(/stay only in the renamed data/.test(w.asked.join()), expected!.length > 0)
  }
})

test('the NOSPACE alarm in a snapshot is disarmed if the database fits now', async () => {
  const w = restorable()
  w.fill()
  await w.restore(RESTORE)
  assert.equal(w.database.alarm, false)
  for (const left of w.left()) assert.doesNotMatch(left, /restoring|\.restore\/|paused/)
})

test('each step is done on every member before the next begins', async () => {
  const w = restorable()
  await w.restore(RESTORE)
  const phases = [
    'seal_staged_data',
    'systemctl disable etcd.service',
    'systemctl stop etcd.service',
    'exchange_data',
    'systemctl start etcd.service --no-block',
    'switch_in',
  ]
  for (const [at, name] of phases.slice(1).entries()) {
    const end = w.log.findLastIndex(line => line.includes(` ${phases[at]}`))
    assert.ok(end >= 0 && end < w.log.findIndex(line => line.includes(` ${name}`)), `${phases[at]}, ${name}`)
  }
  assert.match(w.log.join(), /timeout 1 systemctl stop etcd/, 'open watches delay a stop by 1 s at most')
})

test(
  'members stop and start at the same time, but start in turn with the initial corruption check',
  slowTest(),
  async () => {
    for (const [config, startsTogether] of [
      [{}, true],
      [{ 'experimental-initial-corrupt-check': true }, false],
      [{ 'feature-gates': 'InitialCorruptCheck=true' }, false],
    ] as const) {
      const w = restorable(3, ({ etcd }) => Object.assign(etcd, { config }))
      await w.restore(RESTORE)
      const isTogether = (verb: string) =>
        w.events
          .flatMap(event => (event.event === 'mutation' && event.step.startsWith(verb) ? [event.phase] : []))
          .indexOf('end') === 3
      assert.deepEqual([isTogether('Stop'), isTogether('Start')], [true, startsTogether])
    }
  },
)

test('a restore resumes after a kill at any command, also after a reboot', slowTest(), () =>
  killedAnywhere(async () => restorable(), RESTORE),
)

test('a restore that is interrupted twice never takes old data for restored data', async () => {
  const w = restorable()
  w.quitAt('Rename the old data and move the restored data in')
  await assert.rejects(w.restore([...RESTORE, '--confirm']), { exit: 130 })
  // The exchange works on etcd1 and etcd2, but not on etcd3.
  const { files } = w.machines.get('etcd3')!
  const { timestamp } = JSON.parse(files.get('/var/lib/etcd/etcd3.etcd.restoring')!.text!)
  const obstacle = `/var/lib/etcd/etcd3.etcd.before-${timestamp}`
  w.write('etcd3', obstacle, '')
  await assert.rejects(w.restore([]), { exit: 1 })
  files.delete(obstacle)
  await assert.rejects(w.restore(['--confirm']), { exit: 130 })
  await w.restore([])
  assert.deepEqual(w.wrong, [])
})

test('a failure of etcdutl is not blamed on the backup', async () => {
  const functions = { [binary(cluster(), 'etcdutl')]: () => 'panic: cannot allocate memory' }
  await assert.rejects(restorable(3, undefined, { functions }).restore(RESTORE), ({ details }: Problem) =>
    /^fix the cause.*choose another backup/.test(adviceText(details.next)),
  )
})

test('a dry run shows all steps and changes nothing', async () => {
  const w = restorable()
  const before = w.left()
  await w.restore([...RESTORE, '--dry-run'])
  assert.deepEqual([w.left(), w.log], [before, []])
  const titles = w.events.flatMap(event =>
    event.event === 'step-end' ? event.changes.map(({ how }) => how) : [],
  )
  assert.deepEqual(
    [...new Set(titles.map(how => how.split(' ')[0]))],
    ['Copy', 'Restore', 'Disable', 'Stop', 'Rename', 'Start', 'Disarm', 'Enable'],
  )
})

test(
  'an interrupted restore resumes without a question or a file, and refuses another snapshot',
  slowTest(),
  async () => {
    const w = restorable()
    w.onAsked(() => w.killAfter(3))
    await assert.rejects(w.restore(RESTORE), Killed)
    assert.equal(w.asked.length, 1)
    w.asked.length = 0
    const { path: other } = snapshotOf(1)
    w.killAfter(Number.POSITIVE_INFINITY)
    await assert.rejects(w.restore(['--snapshot', other]), {
      exit: 5,
      message: /another snapshot is not finished/,
    })
    await w.restore([])
    assert.deepEqual([w.asked, w.wrong], [[], []])
    assert.ok(w.holds(manifest))
  },
)

test('the same snapshot is restored a second time only with --again', slowTest(), async t => {
  const w = restorable()
  await w.restore(RESTORE)
  assert.equal(await w.restore(RESTORE), 0)
  assert.match(JSON.stringify(w.events), /is already restored.*--again/)
  w.log.length = 0
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 1000 })
  await w.restore([...RESTORE, '--again'])
  // Beyond every revision that clients have seen.
  assert.match(w.log.join('\n'), /snapshot restore.* --bump-revision=2000000000 --mark-compacted=true/)
  await assert.rejects(w.restore([]), { exit: 2 })
})

test(
  'etcd 3.4.23 restores with etcdctl and without a bump, also into a separate WAL directory',
  slowTest(),
  async () => {
    const w = restorable(3, ({ etcd }) => {
      etcd.walBase = '/wal'
      etcd.version = '3.4.23'
    })
    const { path: old } = snapshotOf(2, { version: '3.4.23' })
    await w.restore(['--snapshot', old])
    const [command = ''] = w.log.filter(line => /^etcd1: .* snapshot restore/.test(line))
    assert.match(command, /\/opt\/etcd\/3\.4\.23\/etcdctl snapshot restore/)
    assert.match(command, / --wal-dir=\S+\.restore\/wal/)
    assert.match(w.log.join('\n'), /etcd1: move_as_etcd \S+\.restore\/wal \/wal\/etcd1\.wal\/wal\.restore/)
    assert.match(command, / --initial-advertise-peer-urls=https:\/\/10\.0\.0\.11:2380/)
    assert.doesNotMatch(command, /bump/)
    assert.match(JSON.stringify(w.events), /restart kube-apiserver first/)
    assert.match(
      w.log.join('\n'),
      /etcd1: exchange_data \/wal\/etcd1\.wal\/wal\.restore \/wal\/etcd1\.wal\/wal /,
    )
  },
)

test('quitting at any step with --confirm stops the restore there', slowTest(), async () => {
  const planned = restorable()
  await planned.restore([...RESTORE, '--dry-run'])
  for (const step of planned.events) {
    if (step.event !== 'step-end' || !step.changes.length) continue
    const w = restorable()
    w.quitAt(step.title)
    await assert.rejects(w.restore([...RESTORE, '--confirm']), { exit: 130 }, step.title)
  }
})

test(
  'no member stops if the prepared data is lost or outdated while the question is open',
  slowTest(),
  async () => {
    for (const happen of [
      (w: World) => w.machines.get('etcd2')!.files.delete('/var/lib/etcd/etcd2.etcd.restore/data/member'),
      (w: World) => Object.assign(w, { writes: 1e9 }),
    ])
      for (const confirm of [[], ['--confirm']]) {
        const w = restorable()
        if (confirm.length) w.onConfirm('Disable etcd', () => happen(w))
        else w.onAsked(() => happen(w))
        await assert.rejects(w.restore([...RESTORE, ...confirm]), { exit: 5 })
        assert.doesNotMatch(w.log.join(), /systemctl (stop|disable)/)
        w.onAsked(() => {})
        await w.restore(RESTORE)
      }
  },
)

test('latest stays the confirmed backup while the timers add and remove backups', slowTest(), async t => {
  const old = snapshotOf(10)
  const fresh = snapshotOf(11)
  const make = async () => {
    const w = restorable()
    w.addBackup('etcd2', old)
    return w
  }
  const w = await make()
  w.onAsked(() => void w.backups.set('etcd3', [fresh.manifest]))
  await w.restore(['--snapshot', 'latest'])
  assert.match(
    w.asked.join(),
    /The snapshot is demo-etcd1-20261121T101000Z\.db, saved 2026-11-21 10:10 UTC, revision 5/,
  )
  assert.ok(w.holds(old.manifest))
  // Only backups of the restored cluster count as later backups.
  w.backups.set('etcd2', [])
  assert.equal(await w.restore(['--snapshot', 'latest']), 0)
  const own = snapshotOf(12, { clusterId: '2b' })
  w.addBackup('etcd1', own)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 1000 })
  await w.restore(['--snapshot', 'latest'])
  assert.ok(w.holds(own.manifest))
  const isChosen = (w: World) => w.left().some(left => left.includes('/chosen'))
  // The choice also holds for a resumed run.
  const replace = (w: World) => void (isChosen(w) && w.backups.set('etcd2', [fresh.manifest]))
  await killedAnywhere(make, ['--snapshot', 'latest'], replace, 10)
  await assert.rejects(
    restorable().restore(['--snapshot', 'latest']),
    /No reachable member has a good backup$/,
  )
})

test('a survivor’s data becomes a new cluster only if quorum is lost for good', slowTest(), async () => {
  const words = ['--from-survivor', '--without', 'etcd2,etcd3']
  await assert.rejects(restorable().restore(['--from-survivor']), /The cluster still has quorum$/)
  const lost = async () => {
    const w = restorable()
    for (const name of ['etcd2', 'etcd3']) {
      w.switchOff(name)
      w.wipe(name)
    }
    return w
  }
  const two = restorable()
  for (const m of two.machines.values()) m.runs = false
  two.switchOff('etcd3')
  await assert.rejects(
    two.restore(['--from-survivor', '--without', 'etcd3']),
    /etcd1, etcd2 still have their data, and together they are a majority$/,
  )
  const w = await lost()
  await w.restore(words)
  assert.deepEqual(w.wrong, [])
  assert.match(w.asked.join(), /^Members that still have data: etcd1\..*etcd2, etcd3 must stay off/s)
  assert.match(w.keysOf(w.cluster.members[0]!)!, /^restored/)
  await killedAnywhere(lost, words)
})

test('every shell function that a restore calls exists', async () => {
  const w = restorable()
  await w.restore(RESTORE)
  const known = new Set([...shellFunctions().matchAll(/^(\w+)\(\)/gm)].map(([, name]) => name))
  assert.deepEqual(
    calls(w).filter(call => call.includes('_') && !known.has(call.split(' ')[1])),
    [],
  )
})

const oneSurvivorOf = (size: number) => {
  const w = restorable(size)
  for (const host of w.cluster.members.slice(1)) {
    w.wipe(host.name)
    w.furnish(host, false)
  }
  return { w, dataReturns: () => w.furnish(w.cluster.members[1]!, true) }
}

test('a member whose data returns while the question is open counts as a survivor', slowTest(), async () => {
  const { w, dataReturns } = oneSurvivorOf(5)
  w.onAsked(dataReturns)
  await w.restore(['--from-survivor'])
  assert.match(w.log.join(), /etcd2: save_survivor/)
})

test('no survivor stops if quorum returns while --confirm asks', async () => {
  const { w, dataReturns } = oneSurvivorOf(3)
  w.onConfirm('Stop the survivors', dataReturns)
  await assert.rejects(w.restore(['--from-survivor', '--confirm']), { exit: 5, message: /still has quorum/ })
  assert.deepEqual(w.log, [])
})

for (const step of ['Stop the survivors', 'Copy the snapshot', 'Disable etcd'])
  test(`data that returns while --confirm asks “${step}” is copied by the next run`, slowTest(), async () => {
    const { w, dataReturns } = oneSurvivorOf(5)
    w.onConfirm(step, dataReturns)
    await assert.rejects(w.restore(['--from-survivor', '--confirm']), { exit: 5, message: /data on etcd2/ })
    await w.restore(['--from-survivor'])
    assert.match(w.log.join(), /etcd2: save_survivor/)
  })

test('a restore that only one member has recorded resumes only after a question', async () => {
  const w = restorable()
  w.onAsked(() => w.killAfter(1))
  await assert.rejects(w.restore(RESTORE), Killed)
  w.onAsked(() => {})
  w.killAfter(Number.POSITIVE_INFINITY)
  await w.restore([])
  assert.match(w.asked[1]!, /^Only a minority of the members has recorded the restore/)
})

test('the restored data is synced while it grows, because the old cluster still serves', async () => {
  const w = restorable()
  await w.restore(RESTORE)
  assert.match(w.log.join('\n'), /: with_steady_sync (\S+) \S+ snapshot restore .*--data-dir=\1( |$)/m)
})
