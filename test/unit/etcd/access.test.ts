import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { knowsAdmin, shutOut } from '../../../lib/etcd/access.ts'
import { etcdPrograms } from '../../../lib/etcd/binaries.ts'
import { programAndSettings } from '../../../lib/etcd/member-files.ts'
import type { LiveCluster } from '../../../lib/hosts/host.ts'
import { running } from '../../../lib/hosts/system.ts'
import type { Cluster } from '../../../lib/inventory/cluster.ts'
import { pair, revokedFile, startedLink, UNIT } from '../../../lib/inventory/paths.ts'
import { ensureAuthority } from '../../../lib/pki/authority.ts'
import { inspectCertificate } from '../../../lib/pki/certificate.ts'
import { issue } from '../../../lib/pki/issue.ts'
import { serialsIn } from '../../../lib/pki/revocation.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { check, contextOf, ensure } from '../../../lib/run/runbook.ts'
import access from '../../../runbooks/13-client-access.ts'
import { loaded } from '../inventory/helper.ts'
import { inFolder, spec } from '../pki/fixtures.ts'
import { Killed, world } from '../world.ts'
import { asked } from './asked.ts'
import { cluster } from './fixture.ts'

const steps = (live: LiveCluster) => access.steps(contextOf(live, parseOptions([])))
const base64 = (text: string) => Buffer.from(text).toString('base64')

/** A cluster with TLS whose etcd keeps users and roles as etcdctl tells it to. */
const site = async (folder: string, wanted: Cluster['access']) => {
  const [plain] = loaded(
    'clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }',
  )
  const directory = join(folder, 'pki', 'demo')
  const demo: Cluster = {
    ...plain!,
    pki: { ...plain!.pki, directory },
    inventory: { ...plain!.inventory, directory: folder },
    access: wanted,
  }
  const authority = await ensureAuthority(demo, 'client', new Date())
  const etcd = { users: new Map<string, string[]>(), roles: new Map<string, string[][]>(), on: false }
  const scan = { keys: [] as string[], end: 'complete' }
  const told: Record<string, (name: string, ...more: string[]) => unknown> = {
    'user add': name => etcd.users.set(name, []),
    'user delete': name => etcd.users.delete(name),
    'user grant-role': (name, role) => etcd.users.get(name)!.push(role!),
    'user revoke-role': (name, role) =>
      etcd.users.set(
        name,
        etcd.users.get(name)!.filter(one => one !== role),
      ),
    'role add': name => etcd.roles.set(name, []),
    'role delete': name => etcd.roles.delete(name),
    'role grant-permission': (name, type, from, to) => {
      const others = etcd.roles.get(name)!.filter(([, key, end]) => key !== from || end !== to)
      etcd.roles.set(name, [...others, [type!, from!, to!]])
    },
    'role revoke-permission': (name, from) =>
      etcd.roles.set(
        name,
        etcd.roles.get(name)!.filter(([, key]) => key !== from),
      ),
    'auth enable': () => {
      etcd.on = true
    },
  }
  const w = world(demo, {
    functions: {
      close_connections: () => {},
      must: (_, [, , , kind, verb, name, ...more]) => void told[`${kind} ${verb}`]!(name!, ...more),
    },
    output: (_, script) => {
      if (script.includes(' get x')) return etcd.on ? 'Error: etcdserver: permission denied' : ''
      if (script.startsWith('gateway_keys')) return [...scan.keys, scan.end].join('\n')
      if (!script.startsWith('who_may')) return undefined
      const types = ['read', 'write', 'readwrite']
      return [
        ...[...etcd.users].map(([name, roles]) => `user ${name} ${JSON.stringify({ roles })}`),
        ...[...etcd.roles].map(([name, all]) => {
          const perm = all.map(([type, key, end]) => ({
            permType: types.indexOf(type!) || undefined,
            key: base64(key!),
            range_end: base64(end!),
          }))
          return `role ${name} ${JSON.stringify({ perm })}`
        }),
        'all',
      ].join('\n')
    },
  })
  await w.go(({ members }) => [
    ensure('Start', members, host => [
      ...etcdPrograms(host),
      ...programAndSettings(host, 'tls'),
      running(UNIT),
    ]),
  ])
  const revoked = () =>
    [...w.machines.values()].map(({ files }) =>
      serialsIn(Buffer.from(files.get(revokedFile)!.text!, 'latin1')),
    )
  return { w, demo, etcd, directory, authority, revoked, scan }
}

const TEAMS = {
  'team-a': { write: ['/team-a/'], read: [], all: false },
  reports: { write: [], read: ['/team-a/', '/team-b/'], all: false },
}

test('each client gets its own keys and a folder, then nobody else gets in; a rerun finds nothing to do', () =>
  inFolder(async folder => {
    const { w, etcd, directory } = await site(folder, TEAMS)
    await w.go(steps)
    assert.deepEqual(
      [...etcd.users],
      [
        ['root', ['root']],
        ['team-a', ['team-a']],
        ['reports', ['reports']],
      ],
    )
    assert.deepEqual(
      [...etcd.roles],
      [
        ['team-a', [['readwrite', '/team-a/', '/team-a0']]],
        [
          'reports',
          [
            ['read', '/team-a/', '/team-a0'],
            ['read', '/team-b/', '/team-b0'],
          ],
        ],
      ],
    )
    assert.equal(etcd.on, true)
    const own = join(directory, 'access', 'team-a')
    assert.equal(inspectCertificate(readFileSync(join(own, 'team-a.crt'), 'utf8'))?.commonName, 'team-a')
    assert.match(readFileSync(join(own, 'README.md'), 'utf8'), /^ {4}etcdctl put \/team-a\/hello world$/m)
    assert.equal(await w.go(steps), 0)
  }))

test('changed rights are brought to what the inventory says, and no further', () =>
  inFolder(async folder => {
    const { w, demo, etcd } = await site(folder, TEAMS)
    etcd.users.set('somebody', ['else'])
    await w.go(steps)
    const changed = {
      'team-a': { write: ['/new/'], read: ['/team-a/'], all: false },
      reports: { write: [], read: [], all: true },
    }
    await w.go(steps, { ...demo, access: changed })
    assert.deepEqual(etcd.roles.get('team-a')?.toSorted(), [
      ['read', '/team-a/', '/team-a0'],
      ['readwrite', '/new/', '/new0'],
    ])
    assert.deepEqual(etcd.users.get('reports'), ['root'])
    assert.deepEqual(etcd.users.get('somebody'), ['else'])
  }))

test('who is taken out is on every member’s list, and no user any more, wherever the run was killed', () =>
  inFolder(async folder => {
    for (let commands = 0; ; commands++) {
      const { w, demo, etcd, directory, revoked } = await site(join(folder, `${commands}`), TEAMS)
      await w.go(steps)
      const file = join(directory, 'access', 'team-a', 'team-a.crt')
      const serial = inspectCertificate(readFileSync(file, 'utf8'))!.serial
      assert.deepEqual(revoked(), [[], [], []])
      const without = { ...demo, access: { reports: TEAMS.reports } }
      w.killAfter(commands)
      const wasKilled = await w.go(steps, without).then(
        () => false,
        error => {
          if (!(error instanceof Killed)) throw error
          return true
        },
      )
      w.killAfter(Number.POSITIVE_INFINITY)
      await w.go(steps, without)
      assert.deepEqual(revoked(), [[serial], [serial], [serial]])
      assert.deepEqual([[...etcd.users.keys()], [...etcd.roles.keys()]], [['root', 'reports'], ['reports']])
      assert.deepEqual(readdirSync(join(directory, 'access')), ['reports'])
      assert.equal(existsSync(file), false)
      if (!wasKilled) return
    }
  }))

test('authentication waits for everybody whose certificate works, and says who that is', () =>
  inFolder(async folder => {
    const { w, demo, etcd, directory, authority } = await site(folder, TEAMS)
    const { certificate } = await issue(spec({ commonName: 'patroni' }), authority, new Date())
    mkdirSync(join(directory, 'others'))
    writeFileSync(join(directory, 'others', 'patroni.crt'), certificate)
    await w.go(steps)
    assert.equal(etcd.on, false)
    assert.match(JSON.stringify(w.events), /Write them under access, such as patroni: \{ all: true \}/)
    const all = { write: [], read: [], all: true }
    await w.go(steps, { ...demo, access: { ...TEAMS, patroni: all } })
    assert.equal(etcd.on, true)
  }))

test('whoever operates the cluster is never shut out, whatever the inventory says of that name', () =>
  inFolder(async folder => {
    const { w, demo, etcd, authority } = await site(folder, TEAMS)
    const { certificate } = await issue(spec({ commonName: 'ops' }), authority, new Date())
    for (const { name } of demo.members) w.write(name, pair('client').certificate, certificate)
    await w.go(steps, { ...demo, access: { ops: TEAMS['team-a'] } })
    assert.deepEqual(etcd.users.get('ops'), ['root'])
    await w.go(steps, { ...demo, access: TEAMS })
    assert.deepEqual(etcd.users.get('ops'), ['root'])
  }))

test('an admin certificate that names somebody etcd does not know is refused before it locks everybody out', () =>
  inFolder(async folder => {
    const { w, demo, etcd, authority } = await site(folder, TEAMS)
    const { certificate } = await issue(spec({ commonName: 'ops' }), authority, new Date())
    const from = join(folder, 'from')
    mkdirSync(from)
    writeFileSync(join(from, 'admin.pem'), certificate)
    const given = () => ({ ...demo, pki: { ...demo.pki, from } })
    const look = (live: LiveCluster) => [check('Check the admin', [live], knowsAdmin)]
    assert.equal(await w.go(look, given()), 0)
    await w.go(steps)
    await assert.rejects(w.go(look, given()), {
      message: 'from/admin.pem has the common name ops, and etcd has no such user who may do everything',
    })
    etcd.users.set('ops', ['root'])
    assert.equal(await w.go(look, given()), 0)
  }))

test('a client whose certificate was revoked is given another one', () =>
  inFolder(async folder => {
    const { w, directory, revoked } = await site(folder, TEAMS)
    await w.go(steps)
    const file = join(directory, 'access', 'team-a', 'team-a.crt')
    const before = readFileSync(file, 'utf8')
    mkdirSync(join(directory, 'revoked'))
    writeFileSync(join(directory, 'revoked', 'leaked'), before)
    await w.go(steps)
    assert.notEqual(readFileSync(file, 'utf8'), before)
    const [serial] = revoked()[0]!
    assert.equal(serial, inspectCertificate(before)?.serial)
  }))

test('who leaves out the users can’t switch authentication on, which would cut them off', () =>
  inFolder(async folder => {
    const { w, etcd } = await site(folder, TEAMS)
    w.skip('Let each client at its own keys')
    await assert.rejects(w.go(steps, undefined, { confirm: true }), { message: /^Authentication stays off/ })
    assert.equal(etcd.on, false)
  }))

test('without a member that serves it is said that nobody’s rights were changed', () =>
  inFolder(async folder => {
    const { w } = await site(folder, TEAMS)
    for (const m of w.machines.values()) m.runs = false
    await assert.rejects(w.go(steps), { message: /^No member of demo serves/, exit: 5 })
  }))

test('connections of before the list was changed are closed once, by a restart where the kernel can’t', async () => {
  const due = (changed: number, closed: number, note = 'closed') =>
    asked(
      cluster(),
      [
        {
          files: {
            [revokedFile]: { modified: changed },
            [startedLink]: { modified: 10 },
            '/run/etcd-runbooks/connections-closed': { modified: closed },
          },
          texts: { '/run/etcd-runbooks/connections-closed': `${note}\n` },
        },
      ],
      ({ members }) => {
        const change = shutOut.flatMap(resource => resource(members[0]!) ?? [])[0]
        return change && [change.commands.length, change.restarts === true]
      },
    )
  assert.equal(await due(5, 0), undefined)
  assert.deepEqual(await due(20, 0), [1, false])
  assert.deepEqual(await due(20, 15), [1, false])
  assert.equal(await due(20, 21), undefined)
  assert.deepEqual(await due(20, 21, 'restart'), [0, true])
  assert.equal(await due(5, 6, 'restart'), undefined)
})

const withFlags =
  (...flags: string[]) =>
  (live: LiveCluster) =>
    access.steps(contextOf(live, parseOptions(flags, access)))

for (const [client, ...keys] of [
  ['Patroni (/service/pg/)', '/service/pg/initialize', '/service/pg/leader'],
  ['Patroni (/db/stopped/)', '/db/stopped/config', '/db/stopped/initialize'],
  ['APISIX (/apisix/)', '/apisix/routes/1', '/apisix/routes/2'],
  ['APISIX (/edge/)', '/edge/plugin_metadata/'],
])
  test(`authentication stays off until ${client} is prepared, even with --yes`, () =>
    inFolder(async folder => {
      const { w, etcd, scan } = await site(folder, TEAMS)
      scan.keys = [...keys, '/other/config', '/other/leader']
      await assert.rejects(w.go(withFlags('--yes')), {
        exit: 5,
        message: `Authentication would lock out ${client}`,
      })
      assert.deepEqual([etcd.on, etcd.users.size], [false, 0])
      await w.go(withFlags('--clients-updated'))
      assert.equal(etcd.on, true)
      assert.equal(await w.go(steps), 0)
      assert.match(JSON.stringify(w.events), /etcdctls auth disable/)
    }))

test('authentication stays off when the keys cannot be listed', () =>
  inFolder(async folder => {
    const { w, etcd, scan } = await site(folder, TEAMS)
    scan.end = 'incomplete'
    await assert.rejects(w.go(steps), { exit: 5, message: /^Cannot list the keys/ })
    assert.equal(etcd.on, false)
  }))
