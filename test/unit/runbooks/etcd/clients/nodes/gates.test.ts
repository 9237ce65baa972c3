import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { rejectNewFiles } from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, assertUnharmed, IN_PAUSE, newSite, type Site, SWAP, siteAt } from './fixture.ts'

// The steps that cut off a client with old files. The nodes replace the operator's --clients-updated.

test('06-tls ends plain http only after every node uses https', slowTest(), async () => {
  const s = newSite()
  for (const command of ['01-install', '02-unit', '03-datadir', '04-cluster --plaintext', '05-pki'])
    await s.run(command)
  const servingHttp = () => s.flags().filter(flags => /http:/.test(flags['listen-client-urls']!)).length
  s.turnOff('app2')
  assert.match((await s.fails('06-tls')).text, /app2.*the members still serve plain http/s)
  assert.deepEqual([servingHttp(), s.w.log], [3, []])
  s.w.off.clear()
  await s.run('06-tls')
  assert.equal(servingHttp(), 0)
  assertUnharmed(s)
})

describe('11-members', () => {
  /** These nodes are connected only to the member that leaves, until they restart. */
  const connectToEtcd3 = ({ w }: Site, ...addresses: string[]) =>
    w.forge(({ name }, query, honest) => {
      const old = addresses.filter(
        address => !w.log.includes(`${address}: systemctl restart billing.service --no-block`),
      )
      return name === 'etcd3' && query.startsWith('output connected')
        ? old.map(address => `${address}:40000`).join('\n')
        : honest
    })

  test('gives the nodes their new endpoints before it removes a member', slowTest(), async () => {
    const s = await siteAt()
    connectToEtcd3(s, ADDRESSES.app1, ADDRESSES.pg1)
    await s.run('11-members', SWAP)
    assert.deepEqual(s.actions(/member (promote|remove)/), [
      ...['member promote', 'app1 restart billing', 'app2 restart billing'],
      ...IN_PAUSE.toSpliced(-1, 0, 'member remove'),
    ])
    assertUnharmed(s)
  })

  test('keeps the last endpoint of a node that was rolled back', async () => {
    const s = await siteAt()
    connectToEtcd3(s, ADDRESSES.pg1)
    rejectNewFiles(s.on('pg2'))
    const { text } = await s.fails('11-members', SWAP)
    assert.match(text, /pg1 may have no endpoint left/)
    assert.equal(s.serving().listed, 4)
    assertUnharmed(s)
  })
})

test(
  '12-rotate-certificates --finish needs no flag, and waits for a node that is down',
  slowTest(),
  async () => {
    const s = await siteAt()
    const trusted = () => s.textOn('app1', '/etc/billing/etcd/ca.crt')!.match(/BEGIN CERTIFICATE/g)!.length
    await s.run('12-rotate-certificates --ca client')
    assert.equal(trusted(), 2)
    assert.match(JSON.stringify(s.w.next()), /"--finish"]/)
    s.turnOff('app2')
    assert.match(
      (await s.fails('12-rotate-certificates --finish')).text,
      /app2.*the old client CA is still trusted/s,
    )
    assert.equal(trusted(), 2)
    s.w.off.clear()
    await s.run('12-rotate-certificates --finish')
    assert.equal(trusted(), 1)
    assertUnharmed(s)
  },
)

test(
  '--clients-updated stands in for a node that is down, but not for a node that has failed',
  slowTest(),
  async () => {
    const s = await siteAt()
    const finish = '12-rotate-certificates --finish --clients-updated'
    const trusted = () => readFileSync(s.local('client-ca.crt'), 'utf8').match(/BEGIN CERTIFICATE/g)!.length
    rejectNewFiles(s.on('app2'))
    await s.fails('12-rotate-certificates --ca client')
    assert.match((await s.fails(finish)).text, /app2.*the old client CA is still trusted/s)
    assert.equal(trusted(), 2)
    s.turnOff('app2')
    assert.match((await s.fails(finish)).text, /app2/)
    assert.equal(trusted(), 1)
  },
)

describe('13-client-access', () => {
  const ONLY_PRIMARY = { 'access.pg': { patroni: '/service/', nodes: [ADDRESSES.pg1] } }

  test('switches authentication on in a pause, without a flag', slowTest(), async () => {
    const s = await siteAt('withoutAuth')
    await s.run(ACCESS)
    const restarts = IN_PAUSE.slice(1, -1)
    // An old Patroni does not start with a password while authentication is off. So it only reloads.
    const reloads = ['HUP', 'HUP']
    assert.deepEqual(s.actions(/auth enable|HUP/).slice(2), [
      ...['txn', ...restarts, ...reloads],
      ...['auth enable', ...restarts, 'txn'],
    ])
    assertUnharmed(s)
  })

  test(
    'does not wait for patronictl, which hangs with the password of a killed switch',
    slowTest(),
    async () => {
      let s = await siteAt('withoutAuth')
      await s.run(ACCESS)
      const beforeSwitch = s.w.log.findIndex(line => line.includes('auth enable')) - 1
      s = await siteAt('withoutAuth')
      await s.kill(beforeSwitch, ACCESS)
      assert.match(s.textOn('pg2', PATRONI_FILE)!, /password/)
      await s.run(ACCESS)
      assert.equal(
        s.actions(/patronictl|auth enable/).find(one => /patronictl|auth/.test(one)),
        'auth enable',
      )
      assertUnharmed(s)
    },
  )

  test('leaves authentication off while a node of Patroni is down, also with --clients-updated', async () => {
    const s = await siteAt('withoutAuth')
    s.turnOff('pg2')
    for (const command of [ACCESS, `${ACCESS} --clients-updated`])
      assert.match((await s.fails(command)).text, /pg2/)
    assert.ok(!s.users.etcd.on)
  })

  test('locks out no running Patroni that the inventory lacks', slowTest(), async () => {
    let s = await siteAt('withoutAuth')
    assert.match((await s.fails(ACCESS, ONLY_PRIMARY)).text, /also runs as pg2/)
    assert.ok(!s.users.etcd.on)

    s = await siteAt()
    s.patroni.set('members/pg3', '{"pause":true}', 99)
    s.newPassword()
    assert.match((await s.fails(ACCESS)).text, /also runs as pg3.*the old password still works/s)
    assert.deepEqual(s.actions(/user delete/), [])

    assert.match((await s.fails(`${ACCESS} --now`)).text, /^pg3 \(pg\) is locked out/)
    assert.match(s.w.askedByName.join(), /locks out pg3/)
    assert.deepEqual(s.actions(/user delete/).slice(0, 3), ['txn', 'user delete', 'pg2 restart patroni'])
    assertUnharmed(s)
  })
})
