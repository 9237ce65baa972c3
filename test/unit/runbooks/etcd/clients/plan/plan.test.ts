import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { interrupted } from '../../../../../../lib/errors/problem.ts'
import type { Settings } from '../../../../../simulation/features/world.ts'
import {
  breakAnyway,
  failCheck,
  failUnit,
  rejectNewFiles,
  stopUnit,
  UNITS,
} from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { ACCESS, ADDRESSES, assertUnharmed, type NodeName, type Site, siteAt } from '../nodes/fixture.ts'
import {
  acceptsLogin,
  billingOn,
  CERTIFICATE,
  isRevoked,
  lockedOut,
  NAME,
  ONLY_PG1,
  PG_CERTIFICATE,
} from '../nodes/logins.ts'

// What the plan decides for a client. agreement.test.ts draws many more combinations.

const [REVOKE, NEW_PASSWORD] = [`${ACCESS} --revoke pg`, `${ACCESS} --new-password pg`]
const WEB = { 'access.web': { write: '/web/', httpGateway: true } }

/** As for a colleague whose known_hosts lacks the node. Its client keeps running. */
const hide = (s: Site, ...nodes: NodeName[]) => nodes.map(node => s.w.switchOff(`${ADDRESSES[node]}:22`))

const failures = async (s: Site, edit?: Settings) => {
  s.w.events.length = 0
  await s.run('status', edit).catch(error => assert.equal(error.exit, 1, error))
  const { findings } = s.w.events.find(event => event.event === 'status')!
  return findings.flatMap(({ level, kind, message }) => (level === 'fail' ? `${kind}: ${message}` : []))
}

test('--revoke delivers twice to a node, and all clients reconnect once', slowTest(), async () => {
  const s = await siteAt()
  await s.run(REVOKE)
  const restarts = ['pg2', 'pg1'].flatMap(name => [`${name} restart patroni`, `${name} restart vip-manager`])
  assert.deepEqual(s.actions(/(?<=^etcd1: )close_connections/), [
    'txn',
    ...restarts,
    'close_connections',
    ...restarts,
    'txn',
  ])

  await s.run(ACCESS, WEB)
  await s.run(`${ACCESS} --revoke web`, WEB)
  assert.deepEqual(s.actions(/(?<=^etcd1: )close_connections/), ['close_connections'])
})

describe('A node that cannot take new credentials', () => {
  test('is named in the question of --revoke, and in the first line of the error', slowTest(), async () => {
    const s = await siteAt()
    hide(s, 'pg2')
    const { text } = await s.fails(REVOKE)
    assert.match(s.w.asked.join(), /This locks out 10.0.0.43, which cannot take/)
    assert.match(text, /^pg2 \(pg\) is locked out.*13-client-access.ts$/s)
    assert.doesNotMatch(text, /same command/)
    assert.deepEqual([lockedOut(s), s.users.etcd.users.has('pg+next')], [['pg2'], false])
  })

  test("keeps the old password valid, until the cluster's name ends it", async () => {
    const s = await siteAt()
    hide(s, 'pg1', 'pg2')
    for (const words of ['', ' --yes', ' --now --yes', ' --dry-run']) {
      const { exit, text } = await s.fails(NEW_PASSWORD + words)
      assert.deepEqual([exit, lockedOut(s), s.w.log], [5, [], []])
      assert.match(text, /^Not ending the old password of pg: that would lock out pg1 and pg2/)
    }
    await s.fails(`${NEW_PASSWORD} --now`)
    assert.match(s.w.askedByName.join(), /locks out 10.0.0.42 and 10.0.0.43/)
    assert.deepEqual(lockedOut(s), ['pg1', 'pg2'])
  })

  test('delays no other client', async () => {
    const s = await siteAt()
    await s.run(ACCESS, WEB)
    const [old, certificate] = [new Map(s.users.passwords), s.textOn('app1', CERTIFICATE)]
    hide(s, 'pg2')
    assert.equal((await s.fails(`${ACCESS} --new-password all --revoke billing`, WEB)).exit, 5)
    const isKept = (user: string) => s.users.passwords.get(user) === old.get(user)
    assert.deepEqual([isKept('pg'), isKept('web'), isRevoked(s, certificate)], [true, false, true])
  })

  test('stops the removal of a node only if no other node can take them', async () => {
    const s = await siteAt()
    hide(s, 'app1')
    const { exit, text } = await s.fails(NAME, billingOn('app1'))
    assert.deepEqual([exit, lockedOut(s), s.w.askedByName], [5, [], []])
    assert.match(
      text,
      /^Not revoking app2 \(billing\): that would also lock out app1.*13-client-access.ts --now/s,
    )
    await s.fails(`${NAME} --now`, billingOn('app1'))
    assert.deepEqual(lockedOut(s), ['app1', 'app2'])
  })

  test('keeps the second user that it may use, also in the run of a colleague', slowTest(), async () => {
    const whole = await siteAt()
    await whole.run(REVOKE)
    const at = whole.w.log.findIndex(line => /user delete pg$/.test(line))
    const s = await siteAt()
    await s.kill(at, REVOKE)
    hide(s, 'pg1', 'pg2')
    await s.fails(ACCESS)
    assert.deepEqual([lockedOut(s), s.users.etcd.users.has('pg+next')], [[], true])
    assert.match((await failures(s)).join(), /unfinished-change/)
  })

  test('is not stopped: that one holds no password back', slowTest(), async () => {
    const s = await siteAt()
    const edit = { 'access.billing': { ...billingOn('app1', 'app2')['access.billing'], httpGateway: true } }
    await s.run(ACCESS, edit)
    const old = s.users.passwords.get('billing')
    stopUnit(s.on('app2'))
    s.on('app2').isFull = true
    assert.match((await s.fails(`${ACCESS} --new-password billing`, edit)).text, /^root cannot write/)
    assert.notEqual(s.users.passwords.get('billing'), old)
  })
})

test(
  '--revoke --now also ends the second user of an unfinished change before any delivery',
  slowTest(),
  async () => {
    const s = await siteAt()
    rejectNewFiles(s.on('pg1'))
    await s.fails(NEW_PASSWORD)
    s.on('pg1').worksOnlyWith = undefined
    await s.run(`${REVOKE} --now`)
    assert.deepEqual(s.actions(/user delete pg\+next|(?<=^etcd1: )close_connections/).slice(0, 3), [
      'txn',
      'user delete pg+next',
      'close_connections',
    ])
  },
)

test('A revocation during NOSPACE names the alarm, and blames no node', async () => {
  const s = await siteAt()
  const certificate = s.textOn('app1', CERTIFICATE)
  s.w.forge((_, query, honest) => (/^output probe_commit/.test(query) ? 'memberID:1 alarm:NOSPACE' : honest))
  for (const node of ['app1', 'app2'] as const) failCheck(s.on(node))
  const { text } = await s.fails(`${ACCESS} --revoke billing`)
  assert.match(text, /^Cluster demo refuses writes\n.*NOSPACE.*14-maintenance/s)
  assert.deepEqual([/did not accept/.test(text), isRevoked(s, certificate), lockedOut(s)], [false, true, []])
})

test('A replica that fails with any files does not hold back the next new password', slowTest(), async () => {
  const s = await siteAt()
  breakAnyway(s.on('pg2'))
  for (const _ of [1, 2]) {
    const old = s.users.passwords.get('pg')
    assert.doesNotMatch((await s.fails(NEW_PASSWORD)).text, /earlier change/)
    assert.notEqual(s.users.passwords.get('pg'), old)
  }
})

describe('status fails, and its advice helps, if', () => {
  const CAUSES: [title: string, cause: (s: Site) => unknown, finding: RegExp][] = [
    ['a user is deleted', s => s.users.etcd.users.delete('billing'), /^missing-user: billing cannot work/],
    [
      'a role is deleted',
      s => [s.users.etcd.roles.delete('billing'), s.users.etcd.users.set('billing', [])],
      /^missing-rights: billing lacks read and write access to \/billing\//,
    ],
    ['a password is changed', s => s.users.passwords.set('pg', 'by-hand\n'), /^wrong-password: .* pg/],
    ['a user has another role', s => s.users.etcd.users.get('pg')!.push('root'), /^excess-rights: pg/],
  ]
  for (const [title, cause, finding] of CAUSES)
    test(title, async () => {
      const s = await siteAt()
      cause(s)
      assert.match((await failures(s)).join('\n'), finding)
      await s.run(ACCESS)
      assert.deepEqual(
        [s.actions().filter(one => one !== 'txn'), lockedOut(s), await failures(s)],
        [[], [], []],
      )
    })

  test('the revocation of a client without nodes is interrupted', slowTest(), async t => {
    const s = await siteAt()
    await s.run(ACCESS, WEB)
    const [old, { run }] = [s.users.passwords.get('web'), s.w]
    t.after(() => Object.assign(s.w, { run }))
    const checkpoint = (after: string) => {
      if (after.includes('Revoke the credentials')) throw interrupted(`Stopped after ${after}`)
    }
    s.w.run = (what, words, inventory) => run(what, words, inventory, checkpoint)
    assert.doesNotMatch((await s.fails(`${ACCESS} --revoke web`, WEB)).text, /same command|--revoke/)
    s.w.run = run
    assert.match((await failures(s, WEB)).join(), /unfinished-change: The revocation of web/)
    await s.run('all', WEB)
    assert.deepEqual([s.users.passwords.get('web') === old, await failures(s, WEB)], [false, []])
  })

  test('a revocation without quorum has left the password', async () => {
    const s = await siteAt()
    await s.run(ACCESS, WEB)
    const old = s.users.passwords.get('web')
    for (const last of [12, 13]) s.switchOff(`10.0.0.${last}`)
    await s.fails(`${ACCESS} --revoke web --now --limit etcd1`, WEB)
    for (const last of [12, 13]) s.w.switchOn(`10.0.0.${last}:22`)
    await s.run('04-cluster', WEB)
    assert.match((await failures(s, WEB)).join(), /unfinished-change: The revocation of web/)
    await s.run(ACCESS, WEB)
    assert.notEqual(s.users.passwords.get('web'), old)
  })
})

test('status fails for a unit or a check that fails, also in an old clone', slowTest(), async () => {
  const s = await siteAt()
  const clone = temporaryFolder()
  cpSync(s.local(''), clone, { recursive: true })
  await s.run(NEW_PASSWORD)
  failUnit(s.on('app1'), UNITS.billing)
  failCheck(s.on('app2'))
  const expected = /^node-broken: .*billing.service has failed.*\nnode-broken: .*its check fails: curl[^\n]*$/
  assert.match((await failures(s)).join('\n'), expected)
  rmSync(s.local(''), { recursive: true })
  cpSync(clone, s.local(''), { recursive: true })
  assert.match((await failures(s)).join('\n'), expected)
})

for (const markers of [['revoking', 'password-must-end'], ['password-must-end']])
  test(`A revocation that 0.11.0 has recorded with ${markers.join(' and ')} resumes`, async () => {
    const s = await siteAt()
    const [certificate, settings] = [s.textOn('pg1', PG_CERTIFICATE), s.textOn('pg1', PATRONI_FILE)]
    const serials = s.local('serials')
    writeFileSync(serials, readFileSync(serials, 'utf8').replace(/^client:pg \w+$/gm, '$& retired'))
    for (const marker of markers) writeFileSync(s.local(`access/.pg.${marker}`), '')
    rmSync(s.local('access/pg/password'))
    assert.match((await failures(s)).join(), /The revocation of pg is not finished/)

    s.on('pg2').isFull = true
    await s.fails('all')
    assert.deepEqual([isRevoked(s, certificate), acceptsLogin(s, settings), s.w.asked], [true, false, []])
    assert.deepEqual(
      [lockedOut(s), readdirSync(s.local('access')).filter(name => name.startsWith('.pg'))],
      [['pg2'], []],
    )
    assertUnharmed(s)
  })

test("A removed client returns only with the cluster's name", slowTest(), async () => {
  const s = await siteAt()
  await s.run(NAME, { 'access.billing': undefined })
  assert.match(s.w.askedByName.join(), /This locks out 10.0.0.41 \(billing\) and 10.0.0.44/)
  for (const command of ['all --yes', `${ACCESS} --yes`, `${ACCESS} --yes --revoke billing`]) {
    const { exit, text } = await s.fails(command)
    assert.match(text, /^Not giving billing its access back/)
    assert.deepEqual(
      [exit, existsSync(s.local('access/billing')), s.users.etcd.users.has('billing')],
      [5, false, false],
    )
  }
  assert.match((await failures(s)).join(), /billing cannot work: an earlier run has removed it/)
  await s.run('12-rotate-certificates --ca').catch(error => assert.equal(error.exit, 5))
  assert.ok(!existsSync(s.local('access/billing')))

  s.w.askedByName.length = 0
  await s.run(ACCESS)
  assert.deepEqual(s.w.askedByName, ['An earlier run has ended the access of billing. Give it back?'])
  assert.deepEqual(lockedOut(s), [])
})

describe('--forget-node', () => {
  const TYPO = '10.0.0.45'
  const withTypo = async () => {
    const s = await siteAt()
    s.w.switchOff(`${TYPO}:22`)
    const { 'access.billing': billing } = billingOn('app1', 'app2')
    const edit = { 'access.billing': { ...billing, nodes: [...billing.nodes, TYPO] } }
    await s.fails(ACCESS, edit)
    return { s, edit }
  }

  test('drops a mistyped address, and revokes nothing. The finding names both ways', async () => {
    const { s, edit } = await withTypo()
    assert.match((await s.fails(`${ACCESS} --forget-node ${TYPO}`, edit)).text, /still lists/)
    assert.match((await failures(s)).join(), /^removed-node: 10.0.0.45/)
    assert.match(JSON.stringify(s.w.events), /end that access.*13-client-access.*--forget-node.*10.0.0.45/)
    const certificate = s.textOn('app1', CERTIFICATE)
    await s.run(`${ACCESS} --forget-node ${TYPO}`)
    assert.deepEqual([isRevoked(s, certificate), s.actions(), await failures(s)], [false, [], []])
  })

  test('is refused for a node that any run has logged in to', async () => {
    const { s, edit } = await withTypo()
    const record = readFileSync(s.local('nodes'))
    s.w.switchOn(`${TYPO}:22`)
    await s.fails(ACCESS, edit)
    s.w.switchOff(`${TYPO}:22`)
    await s.fails(ACCESS, edit)
    // A colleague's clone has missed the login.
    writeFileSync(s.local('nodes'), record)
    assert.match((await s.fails(`${ACCESS} --forget-node ${TYPO}`)).text, /^A run has logged in to 10.0.0.45/)
    assert.match((await s.fails(`${ACCESS} --forget-node ${ADDRESSES.pg2}`, ONLY_PG1)).text, /has logged in/)
  })
})

test('The question for a deleted key nodes names the way that ends their access', async () => {
  const s = await siteAt()
  await s.run(ACCESS, { 'access.billing': '/billing/' })
  assert.match(s.w.askedByName.join(), /files keep working.*nodes: \[\]/)
})
