import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Settings } from '../../../../../simulation/features/world.ts'
import { commandsOf, sampleOf } from '../../../../../simulation/kill.ts'
import { breakAnyway, rejectNewFiles, UNITS } from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, assertUnharmed, type NodeName, type Site, siteAt } from '../nodes/fixture.ts'

import {
  billingOn,
  CERTIFICATE,
  failsStatus,
  isRevoked,
  lockedOut,
  NAME,
  PG_CERTIFICATE,
} from '../nodes/logins.ts'

// New credentials arrive before the old ones end.

type Change = [title: string, start: () => Promise<Site>, edit?: Settings, removed?: NodeName]
const after = (edit: (s: Site) => unknown) => async () => {
  const s = await siteAt()
  edit(s)
  return s
}
const CHANGES: Change[] = [
  ['a revocation', after(s => s.revoke('billing'))],
  ["the revocation of Patroni's certificate", after(s => s.revoke('pg'))],
  ['a new password', after(s => s.newPassword())],
  ['the removal of a node', siteAt, billingOn('app1'), 'app2'],
  ['the switch to authentication', () => siteAt('withoutAuth')],
]

for (const [title, start, edit, removed] of CHANGES)
  test(`${title} locks no node out, also after a kill at each command`, slowTest(), async () => {
    const others = (s: Site) => lockedOut(s).filter(name => name !== removed)
    const whole = await start()
    const isNew = !whole.users.etcd.on
    whole.w.onRequest(() => assert.deepEqual(others(whole), []))
    const count = await commandsOf(whole.w, () => whole.run(NAME, edit))
    assert.deepEqual(lockedOut(whole), removed ? [removed] : [])
    const end = whole.w.log.findLastIndex(line => /revoked\.crl|user delete pg$|auth enable/.test(line))

    for (const at of sampleOf([...Array(count).keys()], 17, 7)) {
      const s = await start()
      const moment = await s.kill(at, NAME, edit)
      assert.deepEqual(others(s), [], moment)
      if (at <= end && !isNew) await failsStatus(s, edit)
      await s.run(NAME, edit)
      assert.deepEqual(lockedOut(s), removed ? [removed] : [], moment)
      assertUnharmed(s, moment)
      assert.deepEqual([await s.run(ACCESS, edit), s.users.etcd.users.has('pg+next')], [0, false], moment)
    }
  })

describe('A revocation', () => {
  const FAULTS: Record<string, (s: Site) => unknown> = {
    'is down': s => s.turnOff('app1'),
    'has a full disk': s => Object.assign(s.on('app1'), { isFull: true }),
    'fails with its new files': s => rejectNewFiles(s.on('app1')),
    'was broken before': s => breakAnyway(s.on('app1')),
  }
  for (const [title, fault] of Object.entries(FAULTS))
    test(`goes on if a node ${title}, and names that node`, async () => {
      const s = await siteAt()
      const old = s.textOn('app1', CERTIFICATE)
      fault(s)
      s.revoke('billing')
      assert.match((await s.fails(ACCESS)).text, /app1/)
      assert.deepEqual([isRevoked(s, old), lockedOut(s).includes('app2')], [true, false])
      if (!/down|full/.test(title)) assert.notEqual(s.textOn('app1', CERTIFICATE), old)
    })

  test('with --now comes before the delivery', async () => {
    const s = await siteAt()
    s.revoke('billing')
    await s.run(`${ACCESS} --now`)
    assert.deepEqual(s.actions(/(?<=^etcd1: )close_connections/), [
      'close_connections',
      'app1 restart billing',
      'app2 restart billing',
    ])
  })

  test('ends nothing if no delivery can start', async () => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    s.w.onAsked(() =>
      [11, 12, 13].map(last => s.w.machines.get(`10.0.0.${last}:22`)!).map(m => (m.runs = false)),
    )
    const { exit, text } = await s.fails(`${ACCESS} --revoke billing`).finally(() => s.w.onAsked(() => {}))
    assert.match(text, /Cannot deliver .* no member is serving.*not finished/s)
    assert.deepEqual([exit, isRevoked(s, old)], [5, false])
  })

  test('is not stopped by keys that the client has written', async () => {
    const s = await siteAt()
    const old = s.textOn('pg1', PG_CERTIFICATE)
    s.patroni.state.keys.delete('initialize')
    s.patroni.state.otherKeys = { '/service/a/x/config': {}, '/service/a/x/initialize': '1' }
    s.revoke('pg')
    await s.run(ACCESS)
    assert.ok(isRevoked(s, old))
  })

  test('of a removed client does not wait for the delivery to another', async () => {
    const s = await siteAt()
    s.revoke('pg')
    await s.run(NAME, { 'access.billing': undefined })
    assert.equal(s.actions(/(?<=^etcd1: )close_connections/)[0], 'close_connections')
    assertUnharmed(s)
  })

  test('whose new folder cannot be written says that it is not finished, and --now finishes it', async () => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    s.revoke('billing')
    const notApplied = { 'etcd.clientPort': 12379 }
    assert.match((await s.fails(ACCESS, notApplied)).text, /revocation of billing is not finished.*--now/s)
    assert.ok(!isRevoked(s, old))
    await s.fails(`${ACCESS} --now`, notApplied)
    assert.ok(isRevoked(s, old))
  })
})

describe('A new password', () => {
  test('leaves the old one valid while a working node cannot take it, unless it must end now', async () => {
    const s = await siteAt()
    s.on('pg2').isFull = true
    s.newPassword()
    assert.match((await s.fails(ACCESS)).text, /pg2.*no space.*the old password still works.*--now/s)
    assert.deepEqual([lockedOut(s), s.actions()], [[], []])
    await s.fails(`${ACCESS} --now`)
    assert.deepEqual(lockedOut(s), ['pg2'])
  })

  test('reaches the primary although a replica fails anyway', async () => {
    const s = await siteAt()
    breakAnyway(s.on('pg2'))
    s.newPassword()
    assert.match((await s.fails(ACCESS)).text, /pg2/)
    assert.match(s.textOn('pg1', PATRONI_FILE)!, /username: pg\n.*another-password/s)
    assertUnharmed(s)
  })

  test('stops at a replica that fails with it, and keeps the old one', async () => {
    const s = await siteAt()
    rejectNewFiles(s.on('pg2'))
    s.newPassword()
    assert.match((await s.fails(ACCESS)).text, /pg2 is rolled back.*the old password still works/s)
    assert.deepEqual(lockedOut(s), [])
    assertUnharmed(s)
  })

  test('is refused while the nodes may use the password of an unfinished change', slowTest(), async () => {
    const s = await siteAt()
    rejectNewFiles(s.on('pg1'))
    s.newPassword()
    await s.fails(ACCESS)
    s.newPassword('a-third')
    assert.match((await s.fails(ACCESS)).text, /has changed again.*--now/s)
    assert.deepEqual(lockedOut(s), [])
  })

  test('is held back from a node by a run that cannot set it', async () => {
    const s = await siteAt()
    s.newPassword()
    assert.match((await s.fails('05-pki')).text, /does not have the password in its folder yet/)
    assert.doesNotMatch(s.textOn('pg1', PATRONI_FILE)!, /another-password/)
    assert.deepEqual(s.actions(), [])
  })

  test('can change again while a node is down', async () => {
    const s = await siteAt()
    s.turnOff('pg2')
    for (const password of ['second', 'third']) {
      s.newPassword(password)
      assert.equal((await s.fails(`${NAME} --now`)).exit, 3)
      assert.deepEqual([s.users.passwords.get('pg'), lockedOut(s)], [`${password}\n`, ['pg2']])
    }
  })

  test('leaves no second user to a client with a certificate', async () => {
    const s = await siteAt()
    s.users.etcd.users.set('billing+next', ['root'])
    await failsStatus(s)
    await s.run(ACCESS)
    assert.ok(!s.users.etcd.users.has('billing+next'))
  })

  test(
    "of a service goes through a second file, so `password` always belongs to the client's user",
    slowTest(),
    async () => {
      const s = await siteAt()
      const edit = { 'access.billing': { ...billingOn('app1', 'app2')['access.billing'], httpGateway: true } }
      await s.run(NAME, edit)
      s.newPassword('for-billing', 'billing')
      const logins = new Set<string>()
      s.w.onRequest(() => {
        const { loaded } = s.on('app1').programs![UNITS.billing]!
        const [, user, file] = /USER="(.*):\$\(cat (.*)\)"/.exec(loaded!['/etc/billing/etcd/etcdctl.env']!)!
        assert.equal(s.users.passwords.get(user!), loaded![file!])
        logins.add(`${user} ${file}`)
      })
      await s.run(ACCESS, edit)
      assert.deepEqual(
        [...logins],
        ['billing /etc/billing/etcd/password', 'billing+next /etc/billing/etcd/password.next'],
      )
      assert.equal(s.textOn('app1', '/etc/billing/etcd/password'), 'for-billing\n')

      // A run that cannot set a later password leaves the node with the second user.
      const at = s.w.log.findIndex(line => line.includes('user grant-role billing billing'))
      s.newPassword('second', 'billing')
      await s.kill(at + 1, ACCESS, edit)
      s.newPassword('third', 'billing')
      await s.fails('05-pki', edit)
      assert.match(s.textOn('app1', '/etc/billing/etcd/etcdctl.env')!, /billing\+next/)
    },
  )
})

test('A service that changes to its certificate keeps its password until each node has that', async () => {
  const s = await siteAt()
  const { 'access.billing': billing } = billingOn('app1', 'app2')
  await s.run(ACCESS, { 'access.billing': { ...billing, httpGateway: true } })
  await s.run(ACCESS)
  assert.deepEqual(s.actions(/user delete billing/), [
    'app1 restart billing',
    'app2 restart billing',
    'user delete billing',
  ])
  assert.ok(!s.users.passwords.has('billing'))
})

test('The switch to authentication is refused before its question if a node cannot take it', async () => {
  const s = await siteAt('withoutAuth')
  s.on('pg2').isFull = true
  assert.match((await s.fails(ACCESS)).text, /pg2.*no space.*authentication is still off/s)
  assert.doesNotMatch(s.textOn('pg1', PATRONI_FILE)!, /password/)
  assert.ok(!s.users.etcd.on)
})
