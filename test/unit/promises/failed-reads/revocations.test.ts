import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync } from 'node:fs'
import { describe, test } from 'node:test'
import { slowTest } from '../../../simulation/slow.ts'
import { ACCESS, type Site, siteAt } from '../../runbooks/etcd/clients/nodes/fixture.ts'
import {
  CERTIFICATE,
  isRevokedOn,
  lockedOut,
  PG_CERTIFICATE,
} from '../../runbooks/etcd/clients/nodes/logins.ts'

// A failed read leaves only its own part of a revocation undone, and the next run finishes that part.

const WEB = { 'access.web': { write: '/web/', httpGateway: true } }
const TIMEOUT = 'Error: context deadline exceeded'

const timeOut = ({ w }: Site, script: RegExp) =>
  w.forge((_, query, honest) => (script.test(query) ? TIMEOUT : honest))
const revokedOn = (s: Site, pem?: string) =>
  ['10.0.0.11', '10.0.0.12', '10.0.0.13'].map(address => isRevokedOn(s.w.machines.get(`${address}:22`)!, pem))

describe('A login that times out', () => {
  const withWeb = async () => {
    const s = await siteAt()
    await s.run(ACCESS, WEB)
    timeOut(s, /login_error web/)
    return { s, old: new Map(s.users.passwords) }
  }

  test('fails the revocation of its client, which ends the password anyway', slowTest(), async () => {
    const { s, old } = await withWeb()
    const { exit, text } = await s.fails(`${ACCESS} --revoke web`, WEB)
    assert.equal(exit, 1)
    assert.match(text, /^Cannot test the password of web on etcd1/)
    assert.notEqual(s.users.passwords.get('web'), old.get('web'))

    timeOut(s, /^$/)
    await s.run(ACCESS, WEB)
    assert.equal(s.users.passwords.get('web'), s.inFolder('web', 'password'))
  })

  test('does not stop the revocation of another client', slowTest(), async () => {
    const { s, old } = await withWeb()
    const certificate = s.textOn('pg1', PG_CERTIFICATE)
    assert.match((await s.fails(`${ACCESS} --revoke pg`, WEB)).text, /^Cannot test the password of web/)
    assert.deepEqual([revokedOn(s, certificate), lockedOut(s)], [[true, true, true], []])
    assert.notEqual(s.users.passwords.get('pg'), old.get('pg'))
    assert.equal(s.users.passwords.get('web'), old.get('web'))
  })
})

describe('A revocation with --now', () => {
  const revoking = async () => {
    const s = await siteAt()
    const certificate = s.textOn('app1', CERTIFICATE)
    return {
      s,
      revoked: () => revokedOn(s, certificate),
      fails: () => s.fails(`${ACCESS} --revoke billing --now`),
    }
  }

  test('reaches the other members if the CRL of one member cannot be read', async () => {
    const { s, revoked, fails } = await revoking()
    s.w.failReads(({ name }, script) => name === 'etcd2' && script.includes('revoked.crl'))
    assert.match((await fails()).text, /has reached each member except etcd2/)
    assert.deepEqual(revoked(), [true, false, true])

    s.w.failReads(() => false)
    await s.run(ACCESS)
    assert.deepEqual([revoked(), lockedOut(s)], [[true, true, true], []])
  })

  test('also ends the password if the CRL of one member cannot be read', async () => {
    const s = await siteAt()
    const old = s.users.passwords.get('pg')
    s.w.failReads(({ name }, script) => name === 'etcd2' && script.includes('revoked.crl'))
    await s.fails(`${ACCESS} --revoke pg --now`)
    assert.notEqual(s.users.passwords.get('pg'), old)
  })

  test('reaches all members while etcd answers no question about its users', async () => {
    const { s, revoked, fails } = await revoking()
    timeOut(s, /auth_state|users_and_roles|login_error/)
    await fails()
    assert.deepEqual(revoked(), [true, true, true])
  })

  test('reaches the member that is left without quorum', async () => {
    const { s, revoked } = await revoking()
    for (const address of ['10.0.0.12', '10.0.0.13']) s.switchOff(address)
    await s.fails(`${ACCESS} --revoke billing --now --limit etcd1`)
    assert.deepEqual(revoked(), [true, false, false])
  })

  test('reaches the other node if one node cannot be read', async () => {
    const { s, revoked, fails } = await revoking()
    s.w.failReads(({ name }) => name === '10.0.0.41')
    assert.match((await fails()).text, /Cannot read the state of app1/)
    assert.deepEqual([revoked(), lockedOut(s)], [[true, true, true], ['app1']])
  })
})

test('a file in revoked/ that cannot be read stops no other revocation, but fails the run. status reports it', async () => {
  const s = await siteAt()
  mkdirSync(s.local('revoked'), { recursive: true })
  // Root can read a file with any mode, but not this one.
  symlinkSync('/proc/self/mem', s.local('revoked/leaked.crt'))
  const certificate = s.textOn('app1', CERTIFICATE)
  s.revoke('billing')
  for (const command of [ACCESS, 'all'])
    assert.match(
      (await s.fails(command)).text,
      /revoked\/leaked\.crt cannot be read, so its certificate is not revoked/,
    )
  assert.deepEqual(revokedOn(s, certificate), [true, true, true])
  await s.run('status').catch(error => assert.equal(error.exit, 1))
  assert.match(JSON.stringify(s.w.events), /leaked\.crt cannot be read/)
})

test(
  'a node that misses one delivery fails the run, and the next run deletes the second user',
  slowTest(),
  async () => {
    const s = await siteAt()
    const hasNewPassword = () => s.w.log.some(line => line.endsWith('user delete pg'))
    let hasFailed = false
    s.w.failReads((_, script) => {
      if (hasFailed || !hasNewPassword() || !script.startsWith('named_files')) return false
      hasFailed = true
      return true
    })
    assert.match((await s.fails(`${ACCESS} --new-password pg`)).text, /may still log in as pg\+next/)
    assert.match(JSON.stringify(s.w.events), /Cannot read the state of/)
    await s.run(ACCESS)
    assert.deepEqual([lockedOut(s), s.users.etcd.users.has('pg+next')], [[], false])
  },
)
