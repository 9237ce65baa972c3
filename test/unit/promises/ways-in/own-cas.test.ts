import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { clientCaFile, pair, peerCaFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { addNextCa } from '../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { certificatesIn, issuerAmong } from '../../../../runbooks/etcd/pki/certificate.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { simulatedUsers } from '../../../simulation/clients.ts'
import { commandsOf, killed, killedRuns, moments } from '../../../simulation/kill.ts'
import { authority } from '../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { writable } from '../../../simulation/writable.ts'
import { emptyHosts, type Secured, secured } from '../fixture.ts'
import { adopted, clone, daysAgo } from './fixture.ts'

const APP = { write: ['/app/'], read: [], all: false }
const REPLACE = ['--ca', '--finish']
const CONFIRM = ['--finish', '--clients-updated']

/** An adopted cluster, after the operator has deleted the block `pki`. Its server certificates have one more address. */
const withoutBlock = async () => {
  const w = await adopted()
  Object.assign(w.demo.pki, { from: undefined, guardPeers: true })
  return w
}

type World = Pick<Secured, 'on' | 'demo'>
const onMembers = (w: World, path: string) =>
  w.demo.members.map(({ name }) => certificatesIn(w.on(name).files.get(path)!.text!))
const local = (w: World, name: string) => readFileSync(join(w.demo.pki.directory, name), 'utf8')
const signedBy = (w: World, ca: string) =>
  onMembers(w, pair('server').certificate).filter(chain =>
    chain.some(one => issuerAmong(one, certificatesIn(ca))),
  ).length

/** The members trust only the CAs in pki/, and the old CA has signed nothing that they present. */
const assertReplaced = (w: World, old: string, message?: string) => {
  const [client, peer] = [local(w, 'client-ca.crt'), local(w, 'peer-ca.crt')]
  const trusted = (path: string) => new Set(onMembers(w, path).map(String))
  assert.deepEqual(
    [trusted(clientCaFile), trusted(peerCaFile), signedBy(w, client), signedBy(w, old), client === peer],
    [new Set([String(certificatesIn(client)[0])]), new Set([String(certificatesIn(peer)[0])]), 3, 0, false],
    message,
  )
}

test(
  'without the block pki, all.ts names the run that gives an adopted cluster its own CAs',
  slowTest(),
  async () => {
    const w = await withoutBlock()
    const { exit, details }: Problem = await w.run(all).catch(error => error)
    assert.deepEqual([exit, w.log], [5, []])
    assert.match(adviceText(details.next), /12-rotate-certificates.ts --ca$/)

    await w.run(rotate, REPLACE)
    assertReplaced(w, w.ca.certificate)
    assert.match(w.printed(), /10\.0\.0\.21/, 'it names the address that the certificates lose')
    await w.run(all)
    assert.equal(await w.run(all), 0)
  },
)

test('a moved cluster gets new CAs, and its old CA signs neither of them', slowTest(), async () => {
  const w = emptyHosts()
  const old = await authority('ecdsa-p256', daysAgo(1))
  Object.assign(w.demo.pki, { clientCa: old.files, peerCa: old.files })
  await w.run(all)
  Object.assign(w.demo.pki, { clientCa: undefined, peerCa: undefined })
  await w.run(rotate, REPLACE)
  assertReplaced(w, old.certificate)
})

test('a dry run and an unanswered question create no CA', async () => {
  const w = await withoutBlock()
  w.demo.access = { app: APP }
  const files = readdirSync(w.demo.pki.directory)
  assert.ok(await w.run(rotate, [...REPLACE, '--dry-run']))
  w.closeTerminal()
  await assert.rejects(w.run(rotate, REPLACE), { exit: 2 })
  assert.deepEqual([w.log, readdirSync(w.demo.pki.directory)], [[], files])
})

test(
  'no run installs a new server certificate until a client without nodes has its folder',
  slowTest(),
  async () => {
    const w = await withoutBlock()
    w.demo.access = { app: APP }
    const refusal = { exit: 5, message: 'Certificates from the new CA may cut off app' }
    // No client can have a CA that does not exist yet.
    await assert.rejects(w.run(rotate, ['--ca', ...CONFIRM]), refusal)
    assert.equal(certificatesIn(local(w, 'access/app/ca.crt')).length, 2)
    await assert.rejects(w.run(rotate), refusal)
    // Nor does a nightly job end the wait, not even without a known client or without quorum.
    w.demo.access = undefined
    const waits = { exit: 5, message: 'The clients may not have the new CA yet' }
    for (const runbook of [all, pki]) await assert.rejects(w.run(runbook), waits)
    for (const name of ['etcd2', 'etcd3']) w.on(name).runs = false
    await assert.rejects(w.run(pki), waits)
    for (const name of ['etcd2', 'etcd3']) w.on(name).runs = true
    w.demo.access = { app: APP }
    assert.equal(signedBy(w, w.ca.certificate), 3)
    // The settings now allow only the name of the new peer certificates.
    for (const [peer] of onMembers(w, pair('peer').certificate)) assert.match(peer!.subject, /demo etcd peer/)

    await w.run(rotate, CONFIRM)
    assertReplaced(w, w.ca.certificate)
    assert.equal(local(w, 'access/app/ca.crt'), local(w, 'client-ca.crt'))
  },
)

test(
  '--clients-updated does not count in the run that writes the folders, also after a kill',
  slowTest(),
  async () => {
    const w = await withoutBlock()
    w.demo.access = { app: APP }
    assert.ok(await killed(w, 1, () => w.run(rotate, ['--ca', ...CONFIRM])))
    await assert.rejects(w.run(rotate, ['--ca', ...CONFIRM]), { message: /may cut off app/ })
    assert.equal(signedBy(w, w.ca.certificate), 3)
  },
)

test('a lost client CA is replaced together with a peer CA that has its key', slowTest(), async () => {
  const w = await secured([], simulatedUsers().hooks)
  w.demo.access = { app: APP }
  await w.run(access)
  const old = local(w, 'client-ca.crt')
  for (const end of ['crt', 'key']) rmSync(join(w.demo.pki.directory, `client-ca.${end}`))
  await assert.rejects(w.run(rotate, REPLACE), { message: /may cut off app/ })
  await w.run(rotate, CONFIRM)
  assertReplaced(w, old)
})

test('with authentication on, the users come before the folders are handed out', slowTest(), async () => {
  const w = await withoutBlock()
  w.demo.access = { app: APP }
  w.etcd.users.set('root', ['root']).set('member-etcd1', ['root'])
  w.etcd.on = true
  const { message, details }: Problem = await w.run(rotate, REPLACE).catch(error => error)
  assert.match(message, /does not accept the login in pki.demo.access.app/)
  assert.match(adviceText(details.next), /13-client-access.ts$/)
  await w.run(access)
  await assert.rejects(w.run(rotate, REPLACE), { message: /may cut off app/ })
  await w.run(rotate, CONFIRM)
  assertReplaced(w, w.ca.certificate)
})

test('a killed run resumes with the same CAs', slowTest(), async () => {
  const replace = (w: Awaited<ReturnType<typeof withoutBlock>>) => w.run(rotate, REPLACE)
  const points = moments(await commandsOf(await withoutBlock(), replace), 23)
  for await (const { w, at } of killedRuns(points, withoutBlock, replace)) {
    const key = local(w, 'client-ca.key')
    await replace(w)
    assertReplaced(w, w.ca.certificate, `after ${at} commands`)
    assert.equal(local(w, 'client-ca.key'), key, `after ${at} commands`)
  }
})

test('a run that is killed between the two CAs creates only the second', slowTest(), async () => {
  const w = await withoutBlock()
  assert.ok(await killed(w, 0, () => w.run(rotate, REPLACE)))
  for (const end of ['crt', 'key']) rmSync(join(w.demo.pki.directory, `peer-ca.${end}`))
  const key = local(w, 'client-ca.key')
  await w.run(rotate, REPLACE)
  assertReplaced(w, w.ca.certificate)
  assert.equal(local(w, 'client-ca.key'), key)
})

test('a CA that only one member trusts never reaches pki/', async () => {
  const w = await withoutBlock()
  w.write('etcd2', clientCaFile, w.ca.certificate + (await authority()).certificate)
  await assert.rejects(w.run(rotate, REPLACE), { exit: 5 })
  assert.deepEqual([w.log, existsSync(join(w.demo.pki.directory, 'client-ca.crt'))], [[], false])
})

test('one member is not enough to name the lost CAs', async () => {
  const w = await withoutBlock()
  for (const name of ['etcd2', 'etcd3']) w.on(name).files.delete(clientCaFile)
  await assert.rejects(w.run(rotate, REPLACE), { exit: 5 })
  assert.equal(existsSync(join(w.demo.pki.directory, 'client-ca.crt')), false)
})

test('a clone without pki/ replaces the CAs only after --accept-record', slowTest(), async () => {
  const w = await secured()
  const old = local(w, 'client-ca.crt')
  const demo = clone(w.demo, { isNew: true })
  await assert.rejects(w.run(rotate, REPLACE, demo), { exit: 5, message: /already trusts a client CA/ })
  await w.run(pki, ['--accept-record'], demo)
  assert.match(w.asked.at(-1)!, /the loss of the key of the client CA/)
  assert.deepEqual(w.log, [])
  await w.run(rotate, REPLACE, demo)
  assertReplaced({ ...w, demo }, old)
  await assert.rejects(w.run(all), { exit: 5 })
})

test('the leftovers of a lost CA do not count as a part of the new CA', slowTest(), async () => {
  const w = await secured()
  await w.run(rotate, REPLACE)
  await addNextCa(writable(w.demo), 'client')
  const old = local(w, 'client-ca.crt')
  for (const end of ['crt', 'key']) rmSync(join(w.demo.pki.directory, `client-ca.${end}`))
  await w.run(rotate, ['--ca', 'client', '--finish'])
  assertReplaced(w, old)
  assert.equal(await w.run(all), 0)
})

test('members that allow only the old name of the peers get no new CA', async () => {
  const w = await adopted()
  const peers = { 'allowed-cn': ['member-etcd1', 'member-etcd2', 'member-etcd3'] }
  w.demo.etcd.config = { 'peer-transport-security': peers }
  await w.run(all)
  w.demo.pki.from = undefined
  await assert.rejects(w.run(rotate, REPLACE), { exit: 5, message: /would lack the name/ })
  assert.equal(existsSync(join(w.demo.pki.directory, 'client-ca.crt')), false)
})

test('--finish is refused for a client that has connected during the run', slowTest(), async () => {
  let isConnected = false
  const w = await secured([], {
    output: (_, script) => (isConnected && script.startsWith('connected') ? '10.0.0.99:1' : undefined),
  })
  for (const end of ['crt', 'key']) rmSync(join(w.demo.pki.directory, `client-ca.${end}`))
  w.onRequest(() => {
    isConnected = w.log.some(line => /put_pair \S*server/.test(line))
  })
  await assert.rejects(w.run(rotate, REPLACE), { exit: 5, message: /old client CA may cut off 10.0.0.99/ })
})
