import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { describe, test } from 'node:test'
import { interrupted } from '../../../../../../lib/errors/problem.ts'
import { rejectNewFiles } from '../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { ACCESS, ADDRESSES, assertUnharmed, type Site, siteAt } from '../nodes/fixture.ts'
import { billingOn, CERTIFICATE, isRevoked, isRevokedOn, lockedOut, NAME, ONLY_PG1 } from '../nodes/logins.ts'

// What the plan cannot foresee: a step fails, or the operator says no.

const WEB = { 'access.web': { write: '/web/', httpGateway: true } }
const REVOKE = `${ACCESS} --revoke billing`

const failChange = (s: Site, address: string, script: RegExp, when = () => true) =>
  s.w.forge((host, query, honest) =>
    host.address === address && query.startsWith('change ') && script.test(query) && when()
      ? { code: 1, stderr: 'it fails' }
      : honest,
  )

describe('A revocation', () => {
  test('that has missed a member reaches it with the same command', async () => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    failChange(s, '10.0.0.13', /revoked\.crl/)
    await s.fails(REVOKE)
    failChange(s, '', /^/)
    assert.match((await s.fails(REVOKE)).text, /only finishes it/)
    assert.ok(isRevokedOn(s.w.machines.get('10.0.0.13:22')!, old))
  })

  test("comes before the question about another client's rights", slowTest(), async t => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    await s.run(ACCESS, { 'access.crm': '/crm/' })
    t.after(() => s.w.onAsked(() => {}))
    s.w.onAsked(() => {
      if (/crm/.test(s.w.asked.at(-1)!)) throw interrupted('no')
    })
    assert.equal((await s.fails(REVOKE, { 'access.crm': '/other/' })).exit, 130)
    assert.ok(isRevoked(s, old))
  })

  test("goes on if another client's password cannot be replaced", slowTest(), async () => {
    const s = await siteAt()
    await s.run(ACCESS, WEB)
    const [old, password] = [s.textOn('app1', CERTIFICATE), s.users.passwords.get('web')]
    failChange(s, '10.0.0.11', /user delete web/)
    assert.match((await s.fails(`${REVOKE},web`, WEB)).text, /the old password of web may still work/)
    assert.deepEqual([isRevoked(s, old), lockedOut(s)], [true, []])
    failChange(s, '', /^/)
    await s.run('all', WEB)
    assert.notEqual(s.users.passwords.get('web'), password)
  })

  test('names a node that it has locked out by a failed delivery first', async () => {
    const s = await siteAt()
    failChange(s, ADDRESSES.app2, /systemctl restart/)
    assert.match((await s.fails(REVOKE)).text, /^app2 \(billing\) is locked out/)
  })

  test('with --now logs in to no node before the certificate has ended', slowTest(), async () => {
    for (const [command, edit] of [[REVOKE], [NAME, billingOn('app1')]] as const) {
      const s = await siteAt()
      rejectNewFiles(s.on('pg1'))
      await s.fails(`${ACCESS} --new-password pg`)
      s.on('pg1').worksOnlyWith = undefined
      let logins: string[] | undefined
      s.w.onRequest((_, { text, changes }) => {
        if (changes && text.includes('revoked.crl')) logins ??= [...s.w.logins]
      })
      await s.fails(`${command} --now`, edit).catch(error => assert.match(error.message, /has passed/))
      assert.deepEqual(logins, ['10.0.0.11', '10.0.0.12', '10.0.0.13'])
    }
  })

  test('of a node of Patroni resumes after a kill, although that node still runs', slowTest(), async () => {
    const s = await siteAt()
    await s.kill(10, NAME, ONLY_PG1)
    await s.run(NAME, ONLY_PG1)
    assert.deepEqual(lockedOut(s), ['pg2'])
  })

  test('of a node that leaves is refused without quorum, and the error names --now', async t => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    for (const last of [12, 13]) s.switchOff(`10.0.0.${last}`)
    t.after(() => s.w.off.clear())
    assert.match(
      (await s.fails(`${NAME} --limit etcd1`, billingOn('app1'))).text,
      /nothing was changed.*--now/s,
    )
    await s.fails(`${NAME} --limit etcd1 --now`, billingOn('app1'))
    assert.ok(isRevoked(s, old))
  })
})

describe('A new password', () => {
  test('keeps the second user for a primary that fails to return from it', slowTest(), async () => {
    const s = await siteAt()
    const isReturning = () => s.actions().filter(one => one === 'pg2 restart patroni').length > 1
    failChange(s, ADDRESSES.pg1, /patronictl/, isReturning)
    assert.match((await s.fails(`${ACCESS} --new-password pg`)).text, /^pg1 may still log in as pg\+next/)
    assert.deepEqual(lockedOut(s), [])
    assertUnharmed(s)
  })

  test('with --now cannot be undone from an old clone after a kill', slowTest(), async () => {
    const command = `${ACCESS} --new-password pg --now`
    const whole = await siteAt()
    await whole.run(command)
    const at = whole.w.log.findIndex(line => line.includes('user grant-role pg pg'))
    const [s, clone] = [await siteAt(), temporaryFolder()]
    cpSync(s.local(''), clone, { recursive: true })
    await s.kill(at + 1, command)
    rmSync(s.local(''), { recursive: true })
    cpSync(clone, s.local(''), { recursive: true })
    assert.match((await s.fails(`${ACCESS} --yes`)).text, /is older than the cluster/)
  })

  test('is not recorded while the users cannot be read', async () => {
    const s = await siteAt()
    await s.run(ACCESS, WEB)
    const old = s.inFolder('web', 'password')
    s.w.failReads((_, script) => script.includes('users_and_roles'))
    await s.fails(`${ACCESS} --new-password web`, WEB)
    assert.equal(s.inFolder('web', 'password'), old)
  })
})

test('A client whose role was taken away gets a wider right only after a question', slowTest(), async () => {
  const s = await siteAt()
  await s.run(ACCESS, { 'access.crm': '/crm/' })
  for (const [access, asked] of [
    ['/crm/', []],
    [{ all: true }, ['Give this access to crm?']],
  ] as const) {
    s.users.etcd.users.set('crm', [])
    s.w.asked.length = 0
    await s.run(ACCESS, { 'access.crm': access })
    assert.deepEqual(s.w.asked, asked)
  }
})
