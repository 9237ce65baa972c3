import assert from 'node:assert/strict'
import { readdirSync, rmSync, statSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { restoredAccessMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { TEAMS } from '../../../simulation/clients.ts'
import { commandsOf, killed, sampleOf } from '../../../simulation/kill.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { lose, stopAll } from '../../promises/fixture.ts'
import { CLIENTS } from '../etcd/clients/programs.ts'
import { withClients } from './with-clients.ts'

const { path, manifest } = snapshotOf(0)
const RESTORE = ['--snapshot', path]
const ACCESS = { ...TEAMS, web: { ...TEAMS['team-a'], httpGateway: true } }

type World = Awaited<ReturnType<typeof withClients>>

const isMarked = (w: World) => [...w.machines.values()].some(({ files }) => files.has(restoredAccessMarker))

const filesOfPki = ({ cluster: { pki } }: World) =>
  readdirSync(pki.directory, { recursive: true }).map(
    file => `${file} ${statSync(`${pki.directory}/${file}`).mtimeMs}`,
  )

const assertApplied = (w: World, message?: string) =>
  assert.deepEqual(
    [
      w.etcd.on,
      Object.fromEntries(w.etcd.users),
      w.etcd.roles.get('team-a'),
      w.passwords.get('web'),
      isMarked(w),
    ],
    [
      true,
      { root: ['root'], 'team-a': ['team-a'], reports: ['reports'], web: ['web'] },
      [['readwrite', '/team-a/', '/team-a0']],
      w.passwordOf('web'),
      false,
    ],
    message,
  )

/** The restore is finished, but the run fails. Returns its message and advice. */
const undone = async (w: World, words = RESTORE) => {
  const { exit, message, details }: Problem = await w.restore(words).catch(error => error)
  assert.ok([1, 5].includes(exit), message)
  assert.ok(w.holds(manifest))
  assert.doesNotMatch(w.left().join(), /runs: false|\.restoring/)
  return adviceText([message, details.next])
}

const withOldRights = () =>
  withClients(ACCESS, ({ etcd, passwords }) => {
    etcd.on = true
    etcd.users.set('root', ['root']).set('team-a', ['team-a', 'root']).set('web', ['web'])
    etcd.roles.set('team-a', [['readwrite', '/', '0']])
    passwords.set('root', 'old').set('web', 'old')
  })

test(
  'a restore switches authentication on again, with one question and without a change in pki/',
  slowTest(),
  async () => {
    for (const isDown of [false, true]) {
      const w = await withClients(ACCESS)
      if (isDown) stopAll(w)
      const before = filesOfPki(w)
      await w.restore(RESTORE)
      assertApplied(w)
      assert.deepEqual([w.asked.length, filesOfPki(w)], [1, before])
      assert.doesNotMatch(adviceText(w.next()), /13-client-access/)
      assert.match(w.log.join(), /auth enable.*close_connections.*alarm disarm/)
    }
  },
)

for (const words of [RESTORE, ['--from-survivor'], ['--from-survivor', '--without', 'etcd2,etcd3']])
  test(
    `old rights and passwords end in the same run: ${words[0]} ${words.slice(2)}`,
    slowTest(),
    async () => {
      const w = await withOldRights()
      if (words !== RESTORE) lose(w, 'etcd2', 'etcd3')
      if (words.includes('--without')) for (const name of ['etcd2', 'etcd3']) w.switchOff(name)
      await w.restore(words)
      assertApplied(w)
      assert.notEqual(w.passwords.get('root'), 'old')
      assert.equal(w.asked.length, 1)
      assert.match(w.log.join(), /revoke-role.*close_connections/)
      assert.doesNotMatch(w.state(), /open-watches/)
    },
  )

test('a killed restore also applies access when it resumes', slowTest(), async () => {
  const count = await commandsOf(await withClients(ACCESS), w => w.restore(RESTORE))
  for (const at of sampleOf([...Array(count).keys()], 9, count - 10)) {
    const w = await withClients(ACCESS)
    await killed(w, at, () => w.restore(RESTORE))
    await w.restore(RESTORE)
    assertApplied(w, `killed after ${at} commands`)
  }
})

test('without the current pki/, the data is restored, and each run fails until access is applied', async () => {
  const w = await withOldRights()
  rmSync(w.cluster.pki.directory, { recursive: true })
  w.onAsked(() => assert.match(JSON.stringify(w.events), /cannot apply access/))
  assert.match(await undone(w), /has none.*current inventory and pki.*13-client-access/s)
  assert.deepEqual([w.passwords.get('web'), isMarked(w)], ['old', true])
  assert.match(await undone(w), /brought back the users.*13-client-access/s)
})

test('a restore neither adds nor revokes a client', slowTest(), async () => {
  const { reports, ...others } = ACCESS
  for (const [access, expected] of [
    [others, /inventory lacks reports.*13-client-access/s],
    [{ ...ACCESS, crm: reports }, /lacks the credentials of crm.*13-client-access/s],
  ] as const) {
    const w = await withOldRights()
    const before = filesOfPki(w)
    w.cluster.access = access
    assert.match(await undone(w), expected)
    assert.deepEqual([filesOfPki(w), w.etcd.users.has('crm')], [before, false])
  }
})

test('a restore does not make the first switch to authentication, also if it resumes', async () => {
  const w = await withClients(ACCESS)
  w.etcd.on = false
  w.onRequest(() => w.log.some(line => line.includes('exchange_data')) && w.killAfter(0))
  await assert.rejects(w.restore(RESTORE))
  w.onRequest(() => {})
  w.killAfter(Number.POSITIVE_INFINITY)
  assert.match(await undone(w, []), /already off.*13-client-access/s)
  assert.equal(w.etcd.on, false)
})

test(
  'if etcd was down, authentication stays off for a program that may not be prepared',
  slowTest(),
  async () => {
    const patroni = { '/service/pg/initialize': '', '/service/pg/config': {} }
    for (const [keys, hasUsers, isSwitched] of [
      [patroni, false, true],
      [patroni, true, false],
      [{ '/other/pg/initialize': '', '/other/pg/config': {} }, false, false],
      [{ '/registry/namespaces/default': '' }, false, false],
    ] as const) {
      const w = await withClients(CLIENTS, ({ etcd }) => hasUsers && etcd.users.set('pg-main', []))
      w.scan.keys = keys
      stopAll(w)
      if (isSwitched) await w.restore(RESTORE)
      else assert.match(await undone(w), /could lock out.*13-client-access.*systemctl restart patroni/s)
      assert.equal(w.etcd.on, isSwitched)
    }
  },
)

test('a failed change of users does not stop the restore, and its advice is not the restore', async () => {
  const w = await withClients(ACCESS)
  w.forge((_, query, honest) => (/^change .*etcdctl user add/s.test(query) ? { code: 1 } : honest))
  assert.match(await undone(w), /^(?!.*same command).*13-client-access/s)
  assert.ok(isMarked(w))
})

test('a user that only the snapshot has fails the run', async () => {
  const w = await withClients(ACCESS, ({ etcd }) => etcd.users.set('former', ['root']))
  assert.match(await undone(w), /does not list: former.*--revoke-unlisted/s)
  assert.ok(w.etcd.on)
})

test('without access, authentication stays as it was before the restore', slowTest(), async () => {
  for (const wasOn of [true, false]) {
    const w = await withClients(undefined)
    w.etcd.on = wasOn
    await w.restore(RESTORE)
    assert.deepEqual(
      [w.etcd.on, [...w.etcd.users.keys()], isMarked(w)],
      [wasOn, wasOn ? ['root'] : [], false],
    )
  }
})

test('without access and without a running member, a restore says that authentication is off', async () => {
  const w = await withClients(undefined)
  stopAll(w)
  await w.restore(RESTORE)
  assert.match(JSON.stringify(w.events), /Authentication is off.*13-client-access/)
})

test('a restore that switches authentication against the inventory fails', slowTest(), async () => {
  const off = await withOldRights()
  off.cluster.authentication = off.etcd.on = false
  assert.match(await undone(off), /authentication: false.*auth disable/s)
})

test('a restore names the clients with a password, and those with a cache or a watch', async () => {
  const w = await withClients(ACCESS)
  await w.restore(RESTORE)
  assert.match(
    JSON.stringify(w.events),
    /A client with a password hangs until it logs in again. Restart: web.*Restart each client with a cache or a watch/,
  )
})
