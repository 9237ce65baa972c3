import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { interrupted } from '../../../../../../lib/errors/problem.ts'
import { commandsOf, sampleOf } from '../../../../../simulation/kill.ts'
import { PATRONI_FILE } from '../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { ACCESS, assertUnharmed, type Site, siteAt } from '../nodes/fixture.ts'
import {
  acceptsLogin,
  CERTIFICATE,
  isRevoked,
  isRevokedOn,
  lockedOut,
  NAME,
  PG_CERTIFICATE,
} from '../nodes/logins.ts'

// --revoke, --new-password and --handed-out.

const [REVOKE, NEW_PASSWORD] = [`${ACCESS} --revoke pg`, `${ACCESS} --new-password pg`]
const WEB = { 'access.web': { write: '/web/', httpGateway: true } }

const localFiles = (s: Site) =>
  readdirSync(s.local(''), { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => [parentPath, name, readFileSync(join(parentPath, name), 'utf8')])

/** Returns a function that shows which of the present credentials of pg have ended. */
const watchPg = (s: Site) => {
  const [certificate, settings] = [s.textOn('pg1', PG_CERTIFICATE), s.textOn('pg1', PATRONI_FILE)]
  return () =>
    [isRevoked(s, certificate) && 'certificate', !acceptsLogin(s, settings) && 'password'].filter(Boolean)
}
const lastCommand = ({ text }: { text: string }) =>
  text
    .trim()
    .split('\n')
    .at(-1)!
    .replace(/.*runbooks\/(\S+)\.ts/, '$1')

for (const [command, ends] of [
  [REVOKE, ['certificate', 'password']],
  [NEW_PASSWORD, ['password']],
] as const)
  describe(command, () => {
    test('locks no node out, and resumes after a kill with the same command', slowTest(), async () => {
      const whole = await siteAt()
      const [ended, certificate] = [watchPg(whole), whole.inFolder('pg', 'pg.crt')]
      whole.w.onRequest(() => assert.deepEqual(lockedOut(whole), []))
      const count = await commandsOf(whole.w, () => whole.run(command))
      assert.deepEqual([ended(), whole.w.asked.length], [ends, 1])
      assert.equal(whole.inFolder('pg', 'pg.crt') === certificate, command === NEW_PASSWORD)
      const end = whole.w.log.findLastIndex(line => /user delete pg$/.test(line))
      assert.equal(await whole.run(ACCESS), 0)

      for (const at of sampleOf([...Array(count).keys()], 29, 11)) {
        const s = await siteAt()
        const moment = await s.kill(at, command)
        const issued = s.textOn('pg2', PG_CERTIFICATE) !== certificate && s.textOn('pg2', PG_CERTIFICATE)
        await s.run(command).catch(error => assert.match(error.message, /so this run only finishes it/))
        assert.deepEqual([ended(), lockedOut(s), await s.run(ACCESS)], [ends, [], 0], moment)
        if (issued && at <= end) assert.ok(!isRevoked(s, issued), moment)
        assertUnharmed(s, moment)
      }
    })

    test('does not exit with 0 if it only finishes an earlier change', slowTest(), async () => {
      const s = await siteAt()
      await s.run(command)
      const at = s.w.log.findIndex(line => /user delete pg$/.test(line))
      await siteAt()
      await s.kill(at, command)
      const refusal = await s.fails(command)
      assert.deepEqual([refusal.exit, lastCommand(refusal)], [5, command])
      const ended = watchPg(s)
      await s.run(command)
      assert.deepEqual(ended(), ends)
    })

    test('leaves pki/ as it is in a dry run, after a no, and after a refusal', async () => {
      const s = await siteAt()
      const before = localFiles(s)
      assert.ok(await s.run(`${command} --dry-run`))
      assert.deepEqual(s.w.log, [])
      s.w.onAsked(() => {
        throw interrupted('no')
      })
      await s.fails(command).finally(() => s.w.onAsked(() => {}))
      s.sudoLogs.input = true
      await s.fails(command).finally(() => Object.assign(s.sudoLogs, { input: false }))
      assert.equal((await s.fails(command, { 'etcd.clientPort': 12379 })).exit, 5)
      assert.deepEqual(localFiles(s), before)
    })

    test('with a node that is down advises a command that ends nothing more', async () => {
      const s = await siteAt()
      const ended = watchPg(s)
      s.turnOff('pg2')
      assert.equal(lastCommand(await s.fails(`${command} --confirm-cluster demo`)), ACCESS)
      assert.deepEqual([ended(), lockedOut(s)], [ends, ['pg2']])
    })

    test('cannot be undone from a second clone', slowTest(), async () => {
      const s = await siteAt()
      const [ended, clone] = [watchPg(s), temporaryFolder()]
      cpSync(s.local(''), clone, { recursive: true })
      await s.run(command)
      await s.run('all')
      rmSync(s.local(''), { recursive: true })
      cpSync(clone, s.local(''), { recursive: true })
      assert.match((await s.fails(`${ACCESS} --yes`)).text, /is older than the cluster/)
      assert.deepEqual(ended(), ends)
    })

    test('names a client without nodes in its question, and needs no other option', async () => {
      const s = await siteAt()
      await s.run(NAME, WEB)
      s.w.asked.length = 0
      const old = s.users.passwords.get('web')
      await s.run(command.replace(/pg$/, 'web'), WEB)
      assert.match(JSON.stringify([s.w.asked, s.w.events]), /lock(s|ed) out (web )?until you hand out/)
      assert.notEqual(s.users.passwords.get('web'), old)
      assert.deepEqual([s.users.passwords.get('web'), s.w.asked.length], [s.inFolder('web', 'password'), 1])
    })

    test('is refused for a running Patroni without nodes', async () => {
      const s = await siteAt()
      const byHand = { 'access.pg': { patroni: '/service/' } }
      await s.run(NAME, byHand)
      const before = localFiles(s)
      assert.match((await s.fails(command, byHand)).text, /must be paused/)
      assert.deepEqual(localFiles(s), before)
    })

    test('does not switch authentication on', slowTest(), async () => {
      const s = await siteAt('withoutAuth')
      await s.run(ACCESS, { authentication: false })
      const old = s.inFolder('pg', 'password')
      await s.run(`${command} --yes`)
      assert.deepEqual([s.users.etcd.on, s.inFolder('pg', 'password') === old], [false, false])
    })
  })

test(
  '--revoke also ends replaced certificates, for several clients, and again on the next day',
  slowTest(),
  async () => {
    const s = await siteAt()
    const first = s.textOn('app1', CERTIFICATE)
    rmSync(s.local('access/billing/billing.key'))
    await s.run(ACCESS)
    for (const names of ['billing,pg', 'billing']) {
      const [current, ended] = [s.textOn('app1', CERTIFICATE), watchPg(s)]
      await s.run(`${ACCESS} --revoke ${names}`)
      assert.deepEqual([isRevoked(s, first), isRevoked(s, current), lockedOut(s)], [true, true, []])
      assert.equal(ended().length, names === 'billing' ? 0 : 2)
    }
  },
)

test('--revoke works without a member, and the next run reaches that member', async () => {
  const s = await siteAt()
  const old = s.textOn('app1', CERTIFICATE)
  s.switchOff('10.0.0.13')
  assert.match((await s.fails(`${ACCESS} --revoke billing`)).text, /--limit etcd1,etcd2/)
  await s.run(`${ACCESS} --revoke billing --limit etcd1,etcd2`)
  assert.deepEqual([isRevoked(s, old), lockedOut(s)], [true, []])

  const etcd3 = s.w.machines.get('10.0.0.13:22')!
  assert.ok(!isRevokedOn(etcd3, old))
  s.w.switchOn('10.0.0.13:22')
  await s.run(ACCESS)
  assert.deepEqual([isRevokedOn(etcd3, old), lockedOut(s)], [true, []])
})

test('--new-password all keeps the folder of a client whose node cannot take it, and names that client for the next run', async () => {
  const s = await siteAt()
  await s.run(NAME, WEB)
  const old = s.inFolder('pg', 'password')
  s.on('pg2').isFull = true
  const next = lastCommand(await s.fails(`${ACCESS} --new-password all`, WEB))
  assert.deepEqual([next, s.inFolder('pg', 'password')], [NEW_PASSWORD, old])
})

test('A name that does not fit is a usage error', async () => {
  const s = await siteAt()
  for (const [words, message] of [
    ['--revoke pg,biling', /`biling` is not a client of cluster demo; did you mean `billing`/],
    ['--new-password billing', /has no password.*--revoke billing/s],
    ['--handed-out pg', /has nodes/],
  ] as const) {
    const { exit, text } = await s.fails(`${ACCESS} ${words}`)
    assert.deepEqual([exit, s.w.logins], [2, []])
    assert.match(text, message)
  }
})
