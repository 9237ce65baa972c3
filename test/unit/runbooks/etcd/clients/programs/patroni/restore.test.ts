import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { commandsOf, sampleOf } from '../../../../../../simulation/kill.ts'
import { isActive, UNITS } from '../../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ADDRESSES, type Site, siteAt } from '../../nodes/fixture.ts'

const RESTORE = '09-restore --snapshot latest --confirm-cluster demo'
const MEMBERS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']

const withBackup = async () => {
  const s = await siteAt()
  await s.backUp()
  return s
}
/** Without quorum, the keys expire, and only the files of PostgreSQL show the last primary. */
const withoutEtcd = async () => {
  const s = await withBackup()
  for (const address of MEMBERS) s.w.machines.get(`${address}:22`)!.runs = false
  for (const name of ['pg1', 'pg2'] as const) s.on(name).patroni.hangs = true
  for (const key of ['leader', 'members/pg1', 'members/pg2']) s.patroni.state.keys.delete(key)
  return s
}
const order = (primary: string, replica: string) => [
  ...[`${replica} stop patroni`, 'exchange_data', `${primary} stop patroni`, 'del /service/main/leader'],
  ...[`${primary} start patroni`, `${replica} start patroni`],
  ...[`${replica} restart vip-manager`, `${primary} restart vip-manager`],
]
const actionsOf = (s: Site) =>
  s.actions(/(?<=^etcd1: )exchange_data|del \S+main\/leader$/).filter(one => !one.includes('billing'))

test('A restore restarts each unit that runs', async () => {
  const s = await withBackup()
  s.on('app2').files.delete(`active ${UNITS.billing}`)
  await s.run(RESTORE)
  assert.deepEqual(
    s.actions().filter(one => one.includes('billing')),
    ['app1 restart billing'],
  )
})

describe('A restore under Patroni', () => {
  test('stops the replica first, and starts it after the last primary leads', async () => {
    const s = await withBackup()
    s.patroni.set('leader', 'pg2', s.on('pg2').patroni.lease)
    await s.run(RESTORE)
    assert.deepEqual(actionsOf(s), order('pg2', 'pg1'))
    assert.equal(s.patroni.leader(), 'pg2')
    assert.doesNotMatch(JSON.stringify(s.w.next()), /patroni/i)
  })

  test('reads the last primary from the nodes while etcd is down', async () => {
    const s = await withoutEtcd()
    await s.run(RESTORE)
    assert.deepEqual(actionsOf(s), order('pg1', 'pg2'))
  })

  const DOUBTS: Record<string, (s: Site) => unknown> = {
    'two nodes without an upstream': s => Object.assign(s.on('pg2').patroni, { upstream: undefined }),
    'an upstream that is not listed': s => Object.assign(s.on('pg2').patroni, { upstream: '10.0.0.99' }),
    'only replicas': s => Object.assign(s.on('pg1').patroni, { upstream: ADDRESSES.pg2 }),
    'a node that is down': s => s.turnOff('pg2'),
  }
  for (const [title, cause] of Object.entries(DOUBTS))
    test(`restores etcd, but does not guess the primary: ${title}`, async () => {
      const s = await withoutEtcd()
      cause(s)
      const { text } = await s.fails(RESTORE)
      assert.match(
        text,
        /do not show its last primary.*the data is restored.*Restart Patroni now, in this order/s,
      )
      assert.deepEqual([actionsOf(s), s.serving().addresses], [['exchange_data'], MEMBERS])
    })

  test('refuses while etcd shows a replica that the inventory lacks', async () => {
    const s = await withBackup()
    const { text } = await s.fails(RESTORE, { 'access.pg': { patroni: '/service/', nodes: [ADDRESSES.pg1] } })
    assert.match(text, /still runs a replica on pg2/)
    assert.deepEqual(actionsOf(s), [])
  })

  test('starts no node if the snapshot shows a replica that the inventory lacks', async () => {
    const s = await withoutEtcd()
    s.w.onRequest((_, { text }) => text.includes('exchange_data') && s.patroni.set('members/pg3', '{}', 99))
    assert.match((await s.fails(RESTORE)).text, /pg3/)
    assert.doesNotMatch(actionsOf(s).join(), /start patroni/)
  })

  test('starts no replica if the last primary does not lead', slowTest(), async () => {
    const s = await withBackup()
    s.w.forge((_, query, honest) =>
      query.includes('get --prefix --limit') && s.actions().includes('pg1 start patroni') ? '{}' : honest,
    )
    assert.match((await s.fails(RESTORE)).text, /does not lead.*Its last primary is pg1/s)
    assert.ok(!isActive(s.on('pg2'), UNITS.patroni))
  })

  test("does not end the operator's pause in the snapshot", async () => {
    const s = await withBackup()
    s.patroni.set('config', '{"pause":true}')
    assert.match((await s.fails(RESTORE)).text, /was paused at the time of the snapshot/)
    assert.deepEqual([s.patroni.isPaused(), actionsOf(s)], [true, ['pg2 stop patroni', 'exchange_data']])
  })

  test('is not delayed by a node of another client', async () => {
    const s = await withBackup()
    s.turnOff('app1')
    assert.match((await s.fails(RESTORE)).text, /app1.*the data is restored/s)
    assert.deepEqual(actionsOf(s), order('pg1', 'pg2'))
  })

  test('keeps its primary after a kill at each command', slowTest(), async () => {
    const whole = await withBackup()
    const count = await commandsOf(whole.w, () => whole.run(RESTORE))
    const first = whole.w.log.findIndex(line => line.includes('systemctl stop patroni'))
    const last = whole.w.log.findLastIndex(line => line.includes('vip-manager'))
    for (const at of sampleOf([...Array(count).keys()].slice(first, last + 2), 25, 20)) {
      const s = await withBackup()
      const moment = await s.kill(at, RESTORE)
      await s.run(RESTORE)
      assert.deepEqual([s.patroni.leader(), s.patroni.state.keys.has('members/pg2')], ['pg1', true], moment)
    }
  })
})
