import assert from 'node:assert/strict'
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import type { Problem } from '../../../../lib/errors/problem.ts'
import pki from '../../../../runbooks/05-pki.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { certificateRecord, pair, restoredAccessMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../../runbooks/etcd/launcher/run-cluster.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { findingsOf } from '../../runbooks/etcd/launcher/guards/fixture.ts'
import { adopted, clone, daysAgo, reread } from './fixture.ts'

const APP = { write: ['/app/'], read: [], all: false }
const NAMED = 'The server certificate of etcd1 has the name of the user member-etcd1'

const withClients = async (lines?: string[]) => {
  const w = await adopted(lines)
  w.demo.access = { app: APP, reports: { ...APP, httpGateway: true } }
  await w.provide('app', { commonName: 'app' })
  await w.provide('reports', { commonName: undefined, organization: 'reports' })
  return w
}
type World = Awaited<ReturnType<typeof withClients>>

const giveAdminItsOwnName = async (w: World) => {
  await w.provide('admin', { commonName: 'root' }, { at: daysAgo(1) })
  await w.run(pki)
}

/** Authentication is on, and the first member's certificate is root. */
const withOpenGateway = async () => {
  const w = await withClients()
  for (const user of ['root', 'member-etcd1']) w.etcd.users.set(user, ['root'])
  w.etcd.on = true
  await w.run(access)
  return w
}

const finding = async (w: World) => (await findingsOf(w)).find(one => one.includes('host-is-user'))

test('authentication stays off while the admin has the name of a server, and the printed way out switches it on', async () => {
  const w = await withClients()
  for (const words of [['--dry-run'], ['--yes']]) {
    const { exit, message, details }: Problem = await w.run(access, words).catch(error => error)
    assert.deepEqual([exit, message, w.etcd.on, w.etcd.users.size], [5, NAMED, false, 0])
    assert.match(adviceText(details.next), /admin.pem with the common name root.*05-pki.*--revoke-unlisted/s)
  }
  await giveAdminItsOwnName(w)
  await w.run(access, ['--revoke-unlisted'])
  assert.deepEqual([w.etcd.on, await finding(w)], [true, undefined])
})

test('with authentication: false, the clients get their folders from the adopted certificates', async () => {
  const w = await withClients()
  w.demo.authentication = false
  await w.run(access)
  assert.deepEqual([w.etcd.on, await w.run(all, ['--dry-run'])], [false, 0])
})

test('a client, an unmanaged user and a left-over user with the name of a server also keep authentication off', async () => {
  const w = await withClients()
  await giveAdminItsOwnName(w)
  const message = /^The server certificate of etcd2 has the name of the user member-etcd2$/
  await assert.rejects(w.run(access, [], { ...w.demo, unmanagedUsers: ['member-etcd2'] }), {
    exit: 5,
    message,
  })
  w.etcd.users.set('member-etcd2', ['root'])
  await assert.rejects(w.run(access), { exit: 5, message })
  await w.run(access, ['--revoke-unlisted', '--dry-run'])
  await w.run(access, ['--revoke-unlisted'])
  assert.equal(w.etcd.on, true)
  await w.provide('member-etcd2', { commonName: 'member-etcd2' })
  w.demo.access = { ...w.demo.access, 'member-etcd2': APP }
  await assert.rejects(w.run(access), { exit: 5, message })
  assert.equal(w.etcd.users.has('member-etcd2'), false)
})

test('a user that a client creates during the question keeps authentication off', async () => {
  const w = await withClients()
  await giveAdminItsOwnName(w)
  w.onAsked(() => w.etcd.users.set('member-etcd3', ['root']))
  await assert.rejects(w.run(access), { exit: 5, message: /user member-etcd3$/ })
  assert.equal(w.etcd.on, false)
})

test('the certificate of an unreachable member counts', async () => {
  const w = await withClients()
  w.switchOff(w.demo.members[0]!.machine)
  await assert.rejects(w.run(access, ['--limit', 'etcd2,etcd3']), { exit: 5, message: NAMED })
})

test('the certificate for health checks must not have the name of a user either', async () => {
  const w = await withClients(['loadBalancers: { lb1: 10.0.0.21 }'])
  await giveAdminItsOwnName(w)
  await w.provide('haproxy-check', { commonName: 'app' }, { at: daysAgo(1) })
  await assert.rejects(w.run(access), {
    message: 'The certificate for health checks of lb1 has the name of the user app',
  })
})

test(
  'where a server is a user already, status is urgent until the way out has ended',
  slowTest(),
  async () => {
    const w = await withOpenGateway()
    assert.match(
      (await finding(w))!,
      /^fail host-is-user: The server certificate of etcd1 .* without a password/,
    )
    assert.match(String(await findingsOf(w, clone(w.demo, { isNew: true }))), /fail host-is-user/)
    await assert.rejects(w.run(all, ['--dry-run']), { exit: 5, message: new RegExp(NAMED) })
    await giveAdminItsOwnName(w)
    assert.match((await finding(w))!, /^fail .*does not list.*unmanagedUsers.*--revoke-unlisted/s)
    await w.run(access, ['--revoke-unlisted'])
    assert.equal(await finding(w), undefined)
  },
)

test(
  'the advice to rename a server certificate includes the restart that the gateway needs',
  slowTest(),
  async () => {
    const w = await withOpenGateway()
    await giveAdminItsOwnName(w)
    w.demo.unmanagedUsers = ['member-etcd1']
    assert.match((await finding(w))!, /another common name.*05-pki.ts.*04-cluster.ts --restart$/s)
  },
)

test('--revoke is refused while another client has the same certificate', async () => {
  const w = await withClients()
  w.demo.authentication = false
  w.demo.access = { app: APP, twin: APP }
  for (const name of readdirSync(w.from).filter(name => name.startsWith('app')))
    cpSync(join(w.from, name), join(w.from, name.replace('app', 'twin')))
  await w.run(access)
  await w.provide('app', { commonName: 'app' }, { at: daysAgo(1) })
  await assert.rejects(w.run(access, ['--revoke', 'app']), { exit: 5, message: /shares the certificate/ })
})

test('there, a revocation, a new password and the step after a restore still run', async () => {
  const w = await withOpenGateway()
  await assert.rejects(w.run(access, ['--revoke', 'app']), {
    message: /app.pem still has the key of app that must end/,
  })
  await w.provide('app', { commonName: 'app' }, { at: daysAgo(1) })
  await w.run(access, ['--revoke', 'app'])
  assert.match(w.log.join('\n'), /put_file \S*revoked.crl/)

  const password = w.passwords.get('reports')
  await w.run(access, ['--new-password', 'reports'])
  assert.notEqual(w.passwords.get('reports'), password)

  for (const { name } of w.demo.members) w.write(name, restoredAccessMarker, '# Managed by etcd-runbooks')
  w.etcd.users.delete('app')
  await w.run(access)
  assert.deepEqual([w.etcd.users.has('app'), w.on('etcd1').files.has(restoredAccessMarker)], [true, false])
})

test('there, a renewal and a rebuilt member still get their certificates', async () => {
  const w = await withOpenGateway()
  for (const path of [pair('server').certificate, certificateRecord.member]) w.on('etcd1').files.delete(path)
  assert.ok(await w.run(pki))
  await w.provide('etcd1', { commonName: 'member-etcd1' }, { at: daysAgo(1) })
  assert.ok(await w.run(pki))
})

test('with authentication on, 05-pki installs no server certificate with the name of a user', async () => {
  const w = await withClients()
  await giveAdminItsOwnName(w)
  await w.run(access)
  await w.provide('etcd2', { commonName: 'app' }, { at: daysAgo(1) })
  await assert.rejects(w.run(pki), {
    exit: 5,
    message: /^The server certificate of etcd2 has the name of the user app/,
  })
  assert.deepEqual(w.log, [])
})

test("with authentication on, a load balancer does not get a copy of a client's certificate", async () => {
  const w = await withClients(['loadBalancers: { lb1: 10.0.0.21 }'])
  await giveAdminItsOwnName(w)
  await w.run(access)
  for (const end of ['.pem', '-key.pem'])
    cpSync(join(w.from, `app${end}`), join(w.from, `haproxy-check${end}`))
  await assert.rejects(w.run(pki), {
    exit: 5,
    message: /^The certificate for health checks of lb1 .* user app/,
  })
})

test('no advice creates a user for an admin certificate with the name of a server', async () => {
  const w = await withClients()
  await giveAdminItsOwnName(w)
  await w.run(access)
  await w.provide('admin', { commonName: 'member-etcd2' }, { at: daysAgo(0) })
  const { exit, details }: Problem = await w.run(pki).catch(error => error)
  assert.equal(exit, 5)
  assert.doesNotMatch(adviceText(details.next), /user add/)
})

test('the certificate of an unlisted client in pki.from still keeps authentication off', async () => {
  const w = await withClients()
  await giveAdminItsOwnName(w)
  await w.provide('cron', { commonName: 'cron' })
  await w.run(access)
  const table = w.events.findLast(event => event.event === 'table')!
  assert.deepEqual([w.etcd.on, table.rows], [false, [['cron', 'pki/demo/adopted/cron.pem']]])
})

test('the warning about a replaced machine names every file with its certificate', async () => {
  const w = await adopted()
  for (const path of [pair('server'), pair('peer'), pair('client')].map(one => one.certificate))
    w.on('etcd1').files.delete(path)
  w.on('etcd1').files.delete(certificateRecord.member)
  await w.run(pki)
  const warning = (await findingsOf(w)).find(one => one.includes('shared-certificate'))
  assert.match(warning!, /adopted\/etcd1.pem.*adopted\/admin.pem/)
})

test('the advice to reissue a certificate keeps its old names, and a revoked file is not reported as refused', async () => {
  const w = await withClients()
  const detailsOf = async (runbook: typeof pki, inventory: ClusterSpec): Promise<Problem['details']> =>
    (await prepare(runbook, forRun(reread(inventory)), parseOptions([], runbook)).catch(error => error))
      .details
  const moved = w.demo.members.map(one => (one.name === 'etcd2' ? { ...one, addresses: ['10.0.9.9'] } : one))
  const { next } = await detailsOf(pki, { ...w.demo, members: moved })
  assert.match(adviceText(next), /all of these .*10\.0\.9\.9.*127\.0\.0\.1/)

  cpSync(join(w.from, 'app.pem'), join(w.demo.pki.directory, 'revoked/app.pem'))
  assert.match((await detailsOf(access, w.demo)).state!, /the members still accept it/)
})
