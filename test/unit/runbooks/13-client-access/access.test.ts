import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { adviceLines } from '../../../../lib/errors/advice.ts'
import { compare } from '../../../../lib/steps/ensure.ts'
import pki from '../../../../runbooks/05-pki.ts'
import access from '../../../../runbooks/13-client-access.ts'
import { pair, revokedFile, startedLink } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { restartIfStillConnected, revokeSerials } from '../../../../runbooks/etcd/pki/revocation.ts'
import { site, TEAMS } from '../../../simulation/clients.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { asked } from '../../../simulation/fake-members.ts'
import { commandsOf, killedRuns, moments } from '../../../simulation/kill.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { withoutEffect } from '../../../simulation/without-effect.ts'

test('each client gets a user, a role and a folder, and a rerun changes nothing', async () => {
  const { w, etcd, directory } = await site()
  await w.run(access)
  assert.deepEqual([...etcd.users].map(String), ['root,root', 'team-a,team-a', 'reports,reports'])
  assert.deepEqual(Object.fromEntries(etcd.roles), {
    'team-a': [['readwrite', '/team-a/', '/team-a0']],
    reports: [
      ['read', '/team-a/', '/team-a0'],
      ['read', '/team-b/', '/team-b0'],
    ],
  })
  assert.equal(etcd.on, true)
  const own = join(directory, 'access', 'team-a')
  assert.equal(inspectCertificate(readFileSync(join(own, 'team-a.crt'), 'utf8'))?.commonName, 'team-a')
  assert.match(readFileSync(join(own, 'README.md'), 'utf8'), /^ {4}etcdctl put \/team-a\/hello world$/m)
  assert.equal(await w.run(access), 0)
})

test('a stopped member has no connections to close', async () => {
  const { w, demo } = await site()
  await w.run(access)
  const stopped = w.machines.get(demo.members[1]!.machine)!
  stopped.runs = false
  stopped.files.delete(startedLink)
  assert.equal(await w.run(access), 0)
})

test('permissions follow the inventory, and unmanaged users stay', async () => {
  const { w, demo, etcd } = await site()
  etcd.users.set('somebody', ['else'])
  await w.run(access)
  const changed = {
    'team-a': { write: ['/new/'], read: ['/team-a/'], all: false },
    reports: { write: [], read: [], all: true },
  }
  await w.run(access, [], { ...demo, access: changed })
  assert.deepEqual(etcd.roles.get('team-a')?.toSorted(), [
    ['read', '/team-a/', '/team-a0'],
    ['readwrite', '/new/', '/new0'],
  ])
  assert.deepEqual(etcd.users.get('reports'), ['root'])
  assert.deepEqual(etcd.users.get('somebody'), ['else'])
})

test('a role or a key that starts with a dash is revoked as an operand, and so is the range of all keys', async () => {
  const { w, etcd } = await site()
  await w.run(access)
  etcd.users.get('reports')!.push('--help')
  etcd.roles.get('reports')!.push(['read', '--endpoints=x', ''], ['read', '\0', '\0'])
  w.onRequest((_, { text }) => assert.ok(!text.includes('revoke-role'), text))
  const { message } = await w.run(access).catch(error => error)
  assert.deepEqual(message.match(/(?<=etcdctl \w+ )revoke.*/g), [
    'revoke-permission -- reports --endpoints=x',
    "revoke-permission --from-key -- reports ''",
    'revoke-role -- reports --help',
  ])
})

test('a removed client is revoked on every member, after a kill at any point', async () => {
  const prepare = async () => {
    const { w, demo, ...rest } = await site()
    await w.run(access)
    const file = join(rest.directory, 'access', 'team-a', 'team-a.crt')
    const { serial } = inspectCertificate(readFileSync(file, 'utf8'))!
    assert.deepEqual(rest.revoked(), [[], [], []])
    const remove = () => w.run(access, [], { ...demo, access: { reports: TEAMS.reports } })
    return { ...w, ...rest, file, serial, remove }
  }
  const assertRemoved = async (w: Awaited<ReturnType<typeof prepare>>) => {
    const { etcd, directory, revoked, file, serial } = w
    await w.remove()
    assert.deepEqual(revoked(), [[serial], [serial], [serial]])
    assert.deepEqual([[...etcd.users.keys()], [...etcd.roles.keys()]], [['root', 'reports'], ['reports']])
    assert.deepEqual(readdirSync(join(directory, 'access')), ['reports'])
    assert.equal(existsSync(file), false)
  }
  const whole = await prepare()
  const points = moments(await commandsOf(whole, w => w.remove()), 2)
  await assertRemoved(whole)
  for await (const { w } of killedRuns(points, prepare, w => w.remove())) await assertRemoved(w)
})

test('a client is revoked although its first run was interrupted, and its folder was deleted', async () => {
  const { w, demo, directory, fileOf, revoked } = await site()
  const ctrlC = (after: string) => assert.doesNotMatch(after, /folder of team-a/, 'stopped')
  await assert.rejects(w.run(access, [], demo, ctrlC), /stopped/)
  const { serial } = inspectCertificate(fileOf('team-a', 'team-a.crt'))!
  rmSync(join(directory, 'access', 'team-a'), { recursive: true })
  await w.run(access, [], { ...demo, access: {} })
  assert.deepEqual(revoked()[0], [serial])
})

test('authentication stays off while a valid certificate has no user', async () => {
  const { w, demo, etcd, directory, issueFor } = await site()
  const certificate = await issueFor('patroni')
  mkdirSync(join(directory, 'others'))
  writeFileSync(join(directory, 'others', 'patroni.crt'), certificate)
  await w.run(access)
  assert.equal(etcd.on, false)
  assert.match(JSON.stringify(w.events), /list them under access.*patroni: \{ all: true \}/)
  const all = { write: [], read: [], all: true }
  await w.run(access, [], { ...demo, access: { ...TEAMS, patroni: all } })
  assert.equal(etcd.on, true)
})

test('the admin keeps full access if a client has the same name', async () => {
  const { w, demo, etcd, issueFor } = await site()
  const certificate = await issueFor('ops')
  for (const { name } of demo.members) w.write(name, pair('client').certificate, certificate)
  await w.run(access, [], { ...demo, access: { ops: TEAMS['team-a'] } })
  assert.deepEqual(etcd.users.get('ops'), ['root'])
  await w.run(access, [], { ...demo, access: TEAMS })
  assert.deepEqual(etcd.users.get('ops'), ['root'])
})

test('an admin certificate without an etcd user is refused', async () => {
  const { w, demo, etcd, issueFor } = await site()
  const certificate = await issueFor('ops')
  const from = join(demo.inventory.directory, 'from')
  mkdirSync(from)
  writeFileSync(join(from, 'admin.pem'), certificate)
  writeFileSync(join(from, 'etcd1.pem'), await issueFor('etcd1'))
  const checkAdmin = () => w.run(pki, ['--dry-run'], { ...demo, pki: { ...demo.pki, from } })
  await checkAdmin()
  await w.run(access)
  await assert.rejects(checkAdmin, {
    message: 'from/admin.pem has the common name ops, which is not an etcd user with the root role',
  })
  etcd.users.set('ops', ['root'])
  await checkAdmin()
})

test('a client whose certificate was revoked is given another one', async () => {
  const { w, directory, revoked } = await site()
  await w.run(access)
  const file = join(directory, 'access', 'team-a', 'team-a.crt')
  const before = readFileSync(file, 'utf8')
  mkdirSync(join(directory, 'revoked'))
  writeFileSync(join(directory, 'revoked', 'leaked'), before)
  await w.run(access)
  assert.notEqual(readFileSync(file, 'utf8'), before)
  const [serial] = revoked()[0]!
  assert.equal(serial, inspectCertificate(before)?.serial)
})

test(
  'a certificate that was copied to the name “revoked” gets an error, and the advice revokes it',
  slowTest(),
  async () => {
    const { w, directory, revoked } = await site()
    await w.run(access)
    const leaked = readFileSync(join(directory, 'access/team-a/team-a.crt'), 'utf8')
    writeFileSync(join(directory, 'revoked'), leaked)
    for (const runbook of [access, pki])
      await assert.rejects(w.run(runbook), { message: /\/revoked is a file, but must be a directory$/ })
    const { details } = await w.run(access).catch(problem => problem)
    for (const line of adviceLines(details.next))
      if ('command' in line) execFileSync('sh', ['-ec', line.command ?? ''])
    await w.run(access)
    assert.deepEqual(revoked()[0], [inspectCertificate(leaked)?.serial])
  },
)

test('authentication stays off if the users are missing', async () => {
  const { w, etcd } = await site()
  await assert.rejects(w.run(withoutEffect(access, 'Update users and roles')), {
    message: /^Authentication stays off/,
  })
  assert.equal(etcd.on, false)
})

test('the run is refused if no member serves requests', slowTest(), async () => {
  const { w } = await site()
  for (const m of w.machines.values()) m.runs = false
  await assert.rejects(w.run(access), { message: /^No member of demo serves/, exit: 5 })
})

test('old connections are closed once, by a restart if the kernel cannot close them', async () => {
  const marker = '/run/etcd-runbooks/connections-closed'
  const due = async (changed: number, closed: number, note = 'closed') => {
    const files = {
      [revokedFile]: { modified: changed },
      [startedLink]: { modified: 10 },
      [marker]: { modified: closed },
    }
    const answers = { files, texts: { [marker]: `${note}\n` } }
    const [change] = await asked(cluster(), [answers], state =>
      compare(state.members[0]!, [...revokeSerials([]), restartIfStillConnected]),
    )
    return change && [change.script !== undefined, change.restarts === true]
  }
  assert.equal(await due(5, 0), undefined)
  assert.deepEqual(await due(20, 0), [true, false])
  assert.deepEqual(await due(20, 15), [true, false])
  assert.equal(await due(20, 21), undefined)
  assert.deepEqual(await due(20, 21, 'restart'), [false, true])
  assert.equal(await due(5, 6, 'restart'), undefined)
})

test('a dry run counts folders, records, users, authentication and connections, and changes nothing', async () => {
  const { w, etcd, directory } = await site()
  assert.equal(await w.run(access, ['--dry-run']), 2 + 3 + 3 + 1 + 2 * 3)
  assert.deepEqual([etcd.on, etcd.users.size, existsSync(join(directory, 'access'))], [false, 0, false])
})

test('a missing access section revokes no client, but an empty section does', async () => {
  const { w, demo, etcd } = await site()
  await w.run(access)
  const refusal = { exit: 5, message: /would lock out reports and team-a/ }
  await assert.rejects(w.run(access, ['--yes'], { ...demo, access: undefined }), refusal)
  await w.run(access, [], { ...demo, access: {} })
  assert.deepEqual([...etcd.users.keys()], ['root'])
})

test('the dry run of a removal shows as many changes as the real run makes', async () => {
  const { w, demo } = await site()
  await w.run(access)
  const without = { ...demo, access: { reports: TEAMS.reports } }
  assert.equal(await w.run(access, ['--dry-run'], without), await w.run(access, [], without))
})

test('etcdctl.env works outside its folder', async () => {
  const { w, directory } = await site()
  await w.run(access)
  const readFiles = 'cd / && cat "$ETCDCTL_CACERT" "$ETCDCTL_CERT" "$ETCDCTL_KEY"'
  execFileSync('bash', ['-c', `. access/team-a/etcdctl.env && ${readFiles}`], { cwd: directory })
  execFileSync('sh', ['-c', `cd access/team-a && . ./etcdctl.env && ${readFiles}`], { cwd: directory })
})
