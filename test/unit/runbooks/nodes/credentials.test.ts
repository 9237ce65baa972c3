import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseYaml } from '../../../../runbooks/etcd/clients/nodes/settings.ts'
import { revokedFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { BILLING } from '../../../reliability/features/features.ts'
import type { Settings } from '../../../reliability/features/world.ts'
import { commandsOf, sampleOf } from '../../simulation/kill.ts'
import { breakAnyway, rejectNewFiles, UNITS } from '../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../simulation/patroni.ts'
import { ACCESS, ADDRESSES, assertUnharmed, type NodeName, type Site, siteAt } from './fixture.ts'

// New credentials arrive before the old ones end.

const CERTIFICATE = '/etc/billing/etcd/billing.crt'
const PG_CERTIFICATE = '/etc/patroni/etcd/pg.crt'
const NAME = `${ACCESS} --confirm-cluster demo`
const billingOn = (...nodes: NodeName[]) => ({
  'access.billing': { write: '/billing/', nodes: nodes.map(name => ADDRESSES[name]), ...BILLING },
})
const ONLY_PG1 = { 'access.pg': { patroni: '/service/', nodes: [ADDRESSES.pg1] } }

const isRevoked = ({ w }: Site, pem = '') =>
  [...w.machines.values()].some(({ files }) => {
    const crl = files.get(revokedFile)?.text
    return crl && decodeCrl(Buffer.from(crl, 'latin1')).includes(inspectCertificate(pem)!.serial)
  })

const acceptsLogin = ({ users }: Site, settings = '') => {
  const { username, password } = Object(parseYaml(settings)!['etcd3'])
  return !users.etcd.on || users.passwords.get(username) === `${password}\n`
}

/** The nodes whose running client etcd refuses. */
const lockedOut = (s: Site) => [
  ...(['app1', 'app2'] as const).filter(name =>
    isRevoked(s, s.on(name).programs![UNITS.billing]!.loaded![CERTIFICATE]),
  ),
  ...(['pg1', 'pg2'] as const).filter(
    name =>
      isRevoked(s, s.textOn(name, PG_CERTIFICATE)) ||
      !acceptsLogin(s, s.on(name).programs![UNITS.patroni]!.loaded![PATRONI_FILE]),
  ),
]

const failsStatus = (s: Site, edit?: Settings) => s.fails('status', edit)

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
  test(`${title} locks no node out, also after a kill at each command`, async () => {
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
    assert.match((await s.fails(ACCESS)).text, /pg2.*no space.*the old passwords still work.*--now/s)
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
    assert.match((await s.fails(ACCESS)).text, /pg2 is rolled back.*the old passwords still work/s)
    assert.deepEqual(lockedOut(s), [])
    assertUnharmed(s)
  })

  test('is refused while the nodes may use the password of an unfinished change', async () => {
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
  })

  test("of a service goes through a second file, so `password` always belongs to the client's user", async () => {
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
  })
})

test('The switch to authentication is refused before its question if a node cannot take it', async () => {
  const s = await siteAt('withoutAuth')
  s.on('pg2').isFull = true
  assert.match((await s.fails(ACCESS)).text, /pg2.*no space.*authentication is still off/s)
  assert.doesNotMatch(s.textOn('pg1', PATRONI_FILE)!, /password/)
  assert.ok(!s.users.etcd.on)
})

describe('A node that leaves', () => {
  test("keeps its access until a run gets the cluster's name, and status fails", async () => {
    const s = await siteAt()
    assert.match((await s.fails('all --yes', billingOn('app1'))).text, /Not revoking app2 \(billing\)/)
    assert.deepEqual(lockedOut(s), [])
    await failsStatus(s, billingOn('app1'))
    assert.match(JSON.stringify(s.w.events), /removed-node/)
  })

  test("loses Patroni's certificate and password in the same run of all.ts", async () => {
    const s = await siteAt()
    await s.run('all --confirm-cluster demo', ONLY_PG1)
    assert.ok(
      isRevoked(s, s.textOn('pg2', PG_CERTIFICATE)) && !acceptsLogin(s, s.textOn('pg2', PATRONI_FILE)),
    )
    assert.deepEqual(lockedOut(s), ['pg2'])
  })

  test("gets no files from an old inventory, and returns only with the cluster's name", async () => {
    const s = await siteAt()
    await s.run(NAME, billingOn('app1'))
    for (const command of ['05-pki', 'all --yes', `${ACCESS} --yes`]) {
      assert.match((await s.fails(command)).text, /app2 was removed from the nodes of billing/)
      assert.deepEqual(lockedOut(s), ['app2'])
    }
    await s.run(NAME)
    assert.deepEqual(lockedOut(s), [])
  })

  test('keeps its files working if the whole key is removed', async () => {
    const s = await siteAt()
    const byHand = { 'access.billing': '/billing/' }
    await s.fails(`${ACCESS} --yes`, byHand)
    await s.run(NAME, byHand)
    assert.deepEqual([lockedOut(s), await s.run(ACCESS, byHand)], [[], 0])
  })
})
