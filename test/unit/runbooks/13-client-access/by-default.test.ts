import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import install from '../../../../runbooks/01-install.ts'
import unit from '../../../../runbooks/02-unit.ts'
import datadir from '../../../../runbooks/03-datadir.ts'
import cluster from '../../../../runbooks/04-cluster.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { simulatedUsers, TEAMS } from '../../../simulation/clients.ts'
import { Killed } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { emptyHosts } from '../../promises/fixture.ts'
import { adopted, daysAgo, reread } from '../../promises/ways-in/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

const WEB = { write: ['/web/'], read: [], all: false, httpGateway: true }

const empty = () => {
  const inFolder = (client: string, name: string) => join(w.demo.pki.directory, 'access', client, name)
  const users = simulatedUsers()
  const w = emptyHosts([], users.hooks)
  return { ...w, ...users, inFolder }
}
type World = ReturnType<typeof empty>

const prepareHosts = (w: Pick<World, 'run'>) => w.run([install, unit, datadir])

const killAt = async (w: World, command: string) => {
  w.onRequest((_, { text }) => text.includes(command) && w.killAfter(0))
  await assert.rejects(w.run(all), Killed)
  w.onRequest(() => {})
  w.killAfter(Number.POSITIVE_INFINITY)
}

describe('a new cluster', () => {
  test('has authentication without a question, before its load balancer starts', async () => {
    const w = empty()
    await w.run(all)
    assert.deepEqual([w.etcd.on, [...w.etcd.users], w.asked], [true, [['root', ['root']]], []])
    assert.match(w.log.join('\n'), /^(?:(?!start haproxy).)*auth enable/s)
    assert.equal(await w.run(all), 0)
  })

  test('gets its clients in the same run, and the dry run names them', slowTest(), async () => {
    const w = empty()
    w.demo.access = { ...TEAMS, web: WEB }
    assert.ok(await w.run(all, ['--dry-run']))
    assert.match(JSON.stringify(w.events), /auth enable.*users of team-a, reports and web/)
    await w.run(all)
    assert.deepEqual([[...w.etcd.users.keys()], w.asked], [['root', 'team-a', 'reports', 'web'], []])
    assert.equal(w.passwords.get('web'), readFileSync(w.inFolder('web', 'password'), 'utf8'))
    assert.equal(await w.run(all), 0)
  })

  test('has authentication step by step too, and the run names the runbook for its clients', async () => {
    const w = empty()
    w.demo.access = TEAMS
    await prepareHosts(w)
    await w.run(cluster)
    assert.ok(w.etcd.on)
    assert.match(JSON.stringify(w.events), /users of team-a and reports.*13-client-access/)
  })

  test('keeps it off with authentication: false, and without TLS', slowTest(), async () => {
    const off = empty()
    Object.assign(off.demo, { access: TEAMS, authentication: false })
    await off.run(all)
    assert.deepEqual([off.etcd.on, existsSync(off.inFolder('reports', 'ca.crt'))], [false, true])

    const plain = emptyHosts()
    await prepareHosts(plain)
    await plain.run(cluster, ['--plaintext'])
    assert.equal(plain.database.hasAuth, false)
  })

  for (const command of ['auth enable', 'remove_file', 'etcd-backup.timer'])
    test(`ends the same after a kill at ${command}`, slowTest(), async () => {
      const w = empty()
      w.demo.access = TEAMS
      await killAt(w, command)
      await w.run(all)
      assert.deepEqual([w.etcd.on, [...w.etcd.users.keys()]], [true, ['root', 'team-a', 'reports']])
    })

  test(
    'that has served a client since a kill is not switched, and the run fails after its other work',
    slowTest(),
    async () => {
      const w = empty()
      await killAt(w, 'auth enable')
      w.database.keys = 1
      await assert.rejects(w.run(all, ['--yes']), { exit: 5, message: /a client has already written keys/ })
      assert.equal(w.etcd.on, false)
      assert.match(w.log.join(), /etcd-backup.timer/)
    },
  )

  for (const [commonName, message] of [
    [undefined, /would lock out the admin: .*admin.pem has no common name/],
    ['member-etcd2', /server certificate of etcd2 has the name of the user member-etcd2/],
  ] as const)
    test(
      `is refused before its first change if admin.pem has the common name ${commonName}`,
      slowTest(),
      async () => {
        const { provide, demo } = await adopted()
        await provide('admin', { commonName, organization: 'admins' })
        const w = empty()
        const inventory = reread(w.demo, { from: demo.pki.from, guardPeers: false })
        await assert.rejects(w.run(all, [], inventory), { exit: 5, message })
        assert.deepEqual(w.log, [])
        await prepareHosts(w)
        w.log.length = 0
        await assert.rejects(w.run(cluster, [], inventory), { exit: 5, message })
        assert.deepEqual(w.log, [])
      },
    )

  test(
    'is set up although pki.from lacks the certificate of a client, and the run then fails',
    slowTest(),
    async () => {
      const { provide, demo } = await adopted()
      await provide('admin', { commonName: 'root' })
      const w = empty()
      const inventory = reread({ ...w.demo, access: TEAMS }, { from: demo.pki.from, guardPeers: false })
      await assert.rejects(w.run(all, [], inventory), { exit: 2, message: /team-a/ })
      assert.ok(w.etcd.on)
      assert.match(JSON.stringify(w.events), /Check that the cluster accepts writes/)
    },
  )
})

describe('an existing cluster without access', () => {
  const existing = async () => {
    const w = empty()
    await w.run(all, [], { ...w.demo, authentication: false })
    return w
  }
  const warning = async (w: World) => (await findingsOf(w)).filter(one => one.includes('authentication-off'))

  test('is switched only by the command that status names, after its question', slowTest(), async () => {
    const w = await existing()
    assert.deepEqual([await w.run(all, ['--yes']), w.etcd.on], [0, false])
    assert.match((await warning(w)).join(), /^fail .*13-client-access.ts\n/s)
    await w.run(access)
    assert.match(w.asked.join(), /^Only the admin keeps access/)
    assert.deepEqual([w.etcd.on, await warning(w), await w.run(all)], [true, [], 0])
  })

  test('is not switched while a client is connected', async () => {
    const w = await existing()
    w.answers['etcd2 output connected'] = '10.0.0.77:4000'
    await assert.rejects(w.run(access, ['--yes']), { exit: 5, message: /lock out the clients on 10.0.0.77/ })
    assert.equal(w.etcd.on, false)
    await w.run(access, ['--clients-updated'])
    assert.ok(w.etcd.on)
  })

  test('is not switched by a run that revokes', async () => {
    const w = await existing()
    await w.run(all, [], { ...w.demo, access: TEAMS, authentication: false })
    w.demo.access = {}
    await w.run(access, ['--yes', '--confirm-cluster', 'demo'])
    await w.run(access, ['--yes', '--confirm-cluster', 'demo'])
    await w.run(access, ['--yes', '--revoke-unlisted', '--clients-updated'])
    assert.equal(w.etcd.on, false)
  })

  test('is not switched if its admin certificate has no common name', async () => {
    const w = await adopted()
    await w.provide('admin', { commonName: undefined, organization: 'admins' }, { at: daysAgo(1) })
    await w.run(all)
    await assert.rejects(w.run(access, ['--yes', '--clients-updated']), {
      exit: 5,
      message: /lock out the admin/,
    })
    assert.deepEqual([w.etcd.on, w.asked], [false, []])
  })
})
