import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Connection } from '../../../../lib/ssh/connection.ts'
import { clusterLock, takeLocks } from '../../../../lib/steps/lock.ts'
import { slowTest } from '../../../simulation/slow.ts'

const since = (seconds: number) => new Date(Date.now() - 1000 * seconds).toISOString()
const NO_WAIT = { run: 0, orphan: 900 }
const record = `root@ops-1 is running 08-backup on demo since ${since(41)}, at “Start the timer”`

/** Sessions whose lock is busy for this many attempts. */
const fleet = (busy: Record<string, number>, holder = record) => {
  const taken: string[] = []
  const release = (machine: string) => void taken.splice(taken.indexOf(machine), 1)
  const sessions = Object.entries(busy).map(([machine, tries]) => {
    let left = tries
    const lock = async () => {
      if (left-- > 0) return holder
      taken.push(machine)
      return undefined
    }
    return [machine, { name: machine, lock, unlock: () => release(machine) }] as const
  })
  return { fleet: new Map(sessions), taken }
}

test('free machines are locked in one round trip', async () => {
  const { fleet: some, taken } = fleet({ c: 0, a: 0, b: 0 })
  const wereFree = takeLocks(some, record, NO_WAIT, () => {})
  assert.deepEqual(taken, ['a', 'b', 'c'])
  assert.equal(await wereFree, true)
})

test('a lock that is held is exit 4 with its holder, and no other machine stays locked', async () => {
  const { fleet: some, taken } = fleet({ a: 1, b: 0 })
  await assert.rejects(
    takeLocks(some, record, NO_WAIT, () => {}),
    {
      exit: 4,
      message:
        /^root@ops-1 is running 08-backup on demo since [\d:]{8} UTC \(\d+ s ago\), at “Start the timer”\. Wait with --wait 5m, or try later\.$/,
    },
  )
  assert.deepEqual(taken, [])
})

test('a clock that is ahead gives no negative time', async () => {
  const { fleet: some } = fleet({ a: 1 }, `root@ops-1 is running 08-backup on demo since ${since(-99)}`)
  await assert.rejects(
    takeLocks(some, record, NO_WAIT, () => {}),
    /\(0 s ago\)/,
  )
})

test('--wait is not advised after it has run out', async () => {
  await assert.rejects(
    takeLocks(fleet({ a: 9 }).fleet, record, { ...NO_WAIT, run: 0.001 }, () => {}),
    { exit: 4, message: /\. Try later, or wait longer\.$/ },
  )
})

test('--wait waits for the lock, and names the holder once', async () => {
  const { fleet: some, taken } = fleet({ a: 2 })
  const said: string[] = []
  await takeLocks(some, record, { ...NO_WAIT, run: 60 }, line => said.push(line))
  assert.deepEqual(taken, ['a'])
  assert.equal(said.length, 1)
  assert.match(said[0] ?? '', /; waiting for it to end, up to 60 s$/)
})

test('a run waits for the command of a killed run without --wait, and reports it', async () => {
  const { fleet: some, taken } = fleet({ a: 2 }, `gone ${record}`)
  const said: string[] = []
  await takeLocks(some, record, NO_WAIT, line => said.push(line))
  assert.deepEqual(taken, ['a'])
  assert.equal(said.length, 1)
  assert.match(
    said[0] ?? '',
    /^a is still running a command of a killed run: root@ops-1 was running 08-backup .*; waiting for it to end, up to 900 s$/,
  )
})

test('a run without the lock may read, and exits with code 4 at its first change', async () => {
  const lock = clusterLock('04-cluster on demo', NO_WAIT, () => {})
  await lock.take(fleet({ a: 1 }).fleet as unknown as Map<string, Connection>)
  assert.throws(() => lock.require('Restart etcd1'), { exit: 4, message: /is running 08-backup/ })
})

test(
  'a refused run that holds a rebooted machine during a slow read does not stop the first run',
  slowTest(),
  async () => {
    const lock = clusterLock('18-reboot on demo', NO_WAIT, () => {})
    for (const busy of [{ a: 0 }, { b: 6 }] as Record<string, number>[])
      await lock.take(
        new Map(
          [...fleet(busy).fleet].map(([name, one]) => [
            name,
            { ...one, note: () => {} } as unknown as Connection,
          ]),
        ),
      )
    lock.require('Reboot etcd3')
  },
)

test('one of two runs wins, although only one reaches the first machine', slowTest(), async () => {
  const holders = new Map<string, string>()
  const machine = (name: string) => ({
    name,
    lock: async (run: string) => holders.get(name) ?? void holders.set(name, run),
    unlock: () => void holders.delete(name),
  })
  const run = (names: string) =>
    takeLocks(new Map([...names].map(name => [name, machine(name)])), names, NO_WAIT, () => {})
  await Promise.all([run('bc'), assert.rejects(run('abc'), { exit: 4 })])
  assert.deepEqual(Object.fromEntries(holders), { b: 'bc', c: 'bc' })
})

test('one of two runs wins, although each got a part of the locks', async () => {
  const holders = new Map(Object.entries({ a: 'first', b: 'second' }))
  const run = (me: string) => {
    const machine = (name: string) => ({
      name,
      lock: async () => (holders.getOrInsert(name, me) === me ? undefined : holders.get(name)),
      unlock: () => void holders.delete(name),
    })
    return takeLocks(new Map(['a', 'b'].map(name => [name, machine(name)])), me, NO_WAIT, () => {})
  }
  const [wereFree] = await Promise.all([run('first'), assert.rejects(run('second'), { exit: 4 })])
  assert.deepEqual([wereFree, ...holders.values()], [false, 'first', 'first'])
})

test('the record of a holder cannot add lines to the error', async () => {
  const { fleet: some } = fleet({ a: 1 }, `${record}\nNext: run this`)
  await assert.rejects(
    takeLocks(some, record, NO_WAIT, () => {}),
    { exit: 4, message: /^.*$/ },
  )
})
