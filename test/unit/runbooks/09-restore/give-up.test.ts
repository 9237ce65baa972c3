import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { rename } from '../../../simulation/data-functions.ts'
import { killedRuns, moments, rewinding } from '../../../simulation/kill.ts'
import { sandbox, sent } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { restorable } from './restorable.ts'

type World = ReturnType<typeof restorable>
const RESTORE = ['--snapshot', snapshotOf(0).path]
const GIVE_UP = ['--give-up']

const failedRestore = async (refusing = ['etcd1', 'etcd2', 'etcd3'], w = restorable()) => {
  w.refusing = refusing
  await assert.rejects(w.restore(RESTORE), ({ details }: Problem) =>
    /--give-up$/.test(adviceText(details.next)),
  )
  return w
}
const assertRolledBack = (w: World) => {
  assert.deepEqual([w.wrong, w.cluster.members.map(w.keysOf)], [[], ['old', 'old', 'old']])
  for (const left of w.left()) {
    assert.match(left, /enabled etcd.service.*runs: true/s)
    assert.doesNotMatch(left, /restoring|paused|before-/)
  }
}

test(
  'giving up brings the previous data back, and another snapshot can be restored',
  slowTest(),
  async () => {
    const w = await failedRestore()
    await w.restore(GIVE_UP)
    assertRolledBack(w)
    for (const left of w.left()) assert.match(left, /given-up-TIME\/member: restored/)
    assert.equal(await w.restore(GIVE_UP), 0)
    w.refusing = []
    const { path, manifest } = snapshotOf(1)
    await w.restore(['--snapshot', path])
    assert.ok(w.holds(manifest))
  },
)

test(
  'giving up resumes after a kill or a reboot, and never turns back into a restore',
  slowTest(),
  async () => {
    const prepare = () => failedRestore(['etcd2', 'etcd3'])
    const whole = await prepare()
    const before = whole.log.length
    await whole.restore(GIVE_UP)
    const points = moments(whole.log.length - before, 3)
    for await (const { w, at } of killedRuns(points, rewinding(await prepare()), w => w.restore(GIVE_UP))) {
      if (at % 2) w.reboot()
      if (w.left().join().includes('giving-up'))
        await assert.rejects(w.restore(RESTORE), /rollback is not finished/)
      await w.restore(GIVE_UP)
      assertRolledBack(w)
      assert.deepEqual(w.left(), whole.left(), `killed after ${at} commands`)
    }
  },
)

test('a restore that was killed before the members started can be given up', async () => {
  const { log } = await failedRestore()
  const firstStart = log.findIndex(line => line.includes('systemctl start'))
  for await (const { w } of killedRuns(moments(firstStart, 3), restorable, w => w.restore(RESTORE))) {
    await w.restore(GIVE_UP)
    assertRolledBack(w)
  }
})

test('giving up is refused after a majority ran, even if it is down now or lost a disk', async () => {
  const w = await failedRestore(['etcd3'])
  w.log.length = 0
  for (const happen of [() => {}, w.reboot, () => w.wipe('etcd2')]) {
    happen()
    await assert.rejects(w.restore(GIVE_UP), { exit: 5, message: /may have acknowledged writes/ })
  }
  assert.deepEqual(w.log, [])
})

test('giving up is refused while a member of the restore is unreachable', async () => {
  const w = await failedRestore()
  w.switchOff('etcd3')
  await assert.rejects(w.restore([...GIVE_UP, '--without', 'etcd3']), /cannot be given up without etcd3/)
})

test('a machine that comes back cannot resume a restore that the other members have given up by hand', async () => {
  const w = await failedRestore()
  for (const name of ['etcd1', 'etcd2']) {
    const [machine, data] = [w.machines.get(name)!, `/var/lib/etcd/${name}.etcd`]
    const { timestamp } = JSON.parse(machine.files.get(`${data}.restoring`)!.text!)
    machine.files.set(`${data}.given-up-${timestamp}.marker`, machine.files.get(`${data}.restoring`)!)
    machine.files.delete(`${data}.restoring`)
  }
  w.log.length = 0
  for (const words of [[], RESTORE, GIVE_UP])
    await assert.rejects(w.restore(words), {
      exit: 5,
      message: /given up by hand on etcd1, etcd2, but not on etcd3/,
    })
  assert.deepEqual(w.log, [])
})

test('members that had no data are neither enabled nor started after giving up', async t => {
  const w = restorable()
  for (const host of w.cluster.members) {
    w.wipe(host.name)
    w.furnish(host, false)
  }
  await failedRestore(undefined, w)
  await w.restore(GIVE_UP)
  for (const left of w.left()) assert.doesNotMatch(left, /restoring|enabled|runs: true/)
  assert.match(JSON.stringify(w.events), /no previous data on etcd1, etcd2, etcd3/)

  const { run, stub } = sandbox(t, { '/var/lib/etcd/': 'work/' })
  stub('systemctl', 'exit 1')
  assert.equal((await run([sent(w, 'has_data')])).code, 0)
})

for (const step of ['Stop the members', 'Record that', 'Keep the restored data'])
  test(`giving up is refused if a majority runs while --confirm asks “${step}”`, async () => {
    const w = await failedRestore(['etcd2', 'etcd3'])
    w.onConfirm(step, () => {
      w.write('etcd2', '/var/lib/etcd/etcd2.etcd/member/written', '')
      w.log.length = 0
    })
    await assert.rejects(w.restore([...GIVE_UP, '--confirm']), { exit: 5, message: /acknowledged writes/ })
    assert.deepEqual(w.log, [])
  })

for (const isRolledBack of [false, true])
  test(`a restore resumes if a majority ran after giving up${isRolledBack ? ', and etcd3 was rolled back' : ''}`, async () => {
    const w = await failedRestore(['etcd2', 'etcd3'])
    w.onConfirm('Keep the restored data', () =>
      w.write('etcd2', '/var/lib/etcd/etcd2.etcd/member/written', ''),
    )
    await assert.rejects(w.restore([...GIVE_UP, '--confirm']), /acknowledged writes/)
    if (isRolledBack) {
      const [etcd3, data] = [w.machines.get('etcd3')!, '/var/lib/etcd/etcd3.etcd']
      const { timestamp } = JSON.parse(etcd3.files.get(`${data}.restoring`)!.text!)
      w.write('etcd3', data, '')
      rename(etcd3, data, `${data}.given-up-${timestamp}`)
      rename(etcd3, `${data}.before-${timestamp}`, data)
    }
    w.refusing = []
    await w.restore([])
    assert.deepEqual(w.wrong, [])
    for (const left of w.left())
      assert.match(left, /before-TIME\/member: old.*etcd\/member: restored.*runs: true/s)
  })
