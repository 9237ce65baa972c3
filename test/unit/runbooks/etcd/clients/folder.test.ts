import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { chmodSync, cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { parseOptions } from '../../../../../lib/cli/options.ts'
import clientAccess from '../../../../../runbooks/13-client-access.ts'
import { clientFolders, moveToRevoked } from '../../../../../runbooks/etcd/clients/access.ts'
import { ensureClientFolders, prepareClients } from '../../../../../runbooks/etcd/clients/folder.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { forRun } from '../../../../../runbooks/etcd/inventory/run-state.ts'
import { ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { certificatesIn, inspectCertificate } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { faultsOf } from '../../../../../runbooks/etcd/pki/validity.ts'
import { loaded } from '../../../../simulation/inventory.ts'
import { needs } from '../../../../simulation/needs.ts'
import { cluster } from '../../../../simulation/pki/fixtures.ts'
import { providedCertificates } from '../../../../simulation/pki/openssl.ts'
import { runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import { simulate } from '../../../../simulation/simulation.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { modeOf, temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'
import { CLIENTS } from './programs.ts'

const prompts = { secret: () => Promise.reject(new Error('asked')), canType: () => false }
const { etcd, haproxy, backup } = loaded('clusters: { demo: { members: { etcd1: 10.0.0.11 } } }')[0]!

const folderOf = (cluster: ClusterSpec, name = 'production') =>
  clientFolders({ ...cluster, access: CLIENTS }).find(({ user }) => user === name)!

/** Updates a folder, and checks that a rerun changes nothing. Returns the reasons for the changes. */
const update = async (
  cluster: ClusterSpec,
  folder = folderOf(cluster),
  w = simulate({ ...cluster, etcd, haproxy, backup, authentication: true }),
): Promise<string[]> => {
  w.events.length = 0
  await w.run(run => ensureClientFolders(run, [{ ...folder, store: run.cluster.store }]))
  assert.equal(await w.run(run => ensureClientFolders(run, [{ ...folder, store: run.cluster.store }])), 0)
  return w.events.flatMap(event => (event.event === 'step-end' ? event.changes.map(({ how }) => how) : []))
}
const serial = (cluster: ClusterSpec) =>
  inspectCertificate(readFileSync(folderOf(cluster).certificate, 'utf8'))?.serial
const former = (cluster: ClusterSpec) =>
  readdirSync(dirname(folderOf(cluster).path)).filter(name => name.startsWith('production.before-'))

/** A cluster with a client CA and the certificate issued. */
const issued = async (pki: Partial<ClusterSpec['pki']> = {}) => {
  const demo = cluster(temporaryFolder(), pki)
  await ensureCa(writable(demo), 'client', new Date())
  assert.deepEqual(await update(demo), ['there is none yet'])
  return demo
}

test('The certificate names the user, is only for clients, and has a private key file', async () => {
  const demo = await issued({ organization: 'system:masters' })
  const { path: folder, ca, certificate, key } = folderOf(demo)
  const facts = inspectCertificate(readFileSync(certificate, 'utf8'))!
  assert.equal(facts.commonName, 'production')
  assert.equal(facts.organization, 'system:masters')
  assert.deepEqual([facts.purposes, facts.sans], [['clientAuth'], []])
  assert.deepEqual([folder, certificate, key].map(modeOf), ['700', '600', '600'])
  const wrong = faultsOf(certificatesIn(facts.pem), {
    cas: certificatesIn(readFileSync(ca, 'utf8')),
    key: createPrivateKey(readFileSync(key)),
    purposes: ['clientAuth'],
    now: new Date(),
  })
  assert.deepEqual(wrong, [])
})

test('A new certificate replaces the whole folder, and the old pair is kept', async () => {
  const demo = await issued()
  const before = serial(demo)
  const renamed = { ...demo, pki: { ...demo.pki, organization: 'Example' } }
  assert.deepEqual(await update(renamed), ['its organization is empty, not Example'])
  assert.notEqual(serial(demo), before)
  const [kept, ...others] = former(demo)
  assert.deepEqual(others, [])
  const old = readFileSync(join(demo.pki.directory, 'access', kept!, 'production.crt'), 'utf8')
  assert.equal(inspectCertificate(old)?.serial, before)
})

test('A missing or wrong key causes a new certificate', async () => {
  const demo = await issued()
  const { key } = folderOf(demo)
  const other = readFileSync(key)
  rmSync(key)
  assert.deepEqual(await update(demo), ['the private key is missing or does not match'])
  writeFileSync(key, other)
  assert.deepEqual(await update(demo), ['the private key is missing or does not match'])
})

test('A changed CA file or a readable key is repaired, and the certificate stays', async () => {
  const demo = await issued()
  const before = serial(demo)
  const { ca, path: folder, key } = folderOf(demo)
  writeFileSync(ca, 'another')
  assert.deepEqual(await update(demo), ['ca.crt is out of date'])
  chmodSync(key, 0o644)
  assert.deepEqual(await update(demo), ['other users can read its files'])
  chmodSync(folder, 0o755)
  assert.deepEqual(await update(demo), ['other users can read its files'])
  assert.deepEqual([modeOf(folder), modeOf(key), serial(demo)], ['700', '600', before])
})

test('A run that is killed while writing leaves the old pair or none, and resumes', async () => {
  const demo = await issued()
  const { path: folder } = folderOf(demo)
  const staged = join(dirname(folder), '.production.part')
  const before = serial(demo)
  // Killed while staging: only one of two files has been written.
  cpSync(folder, staged, { recursive: true })
  rmSync(join(staged, 'production.crt'))
  assert.deepEqual(await update(demo), [])
  assert.equal(serial(demo), before)
  // Killed between the two renames.
  renameSync(folder, `${folder}.before-20261121T100000Z`)
  assert.deepEqual(await update(demo), ['there is none yet'])
  assert.deepEqual(former(demo), ['production.before-20261121T100000Z'])
  assert.ok(!readdirSync(dirname(folder)).includes('.production.part'))
})

test('Without a client CA nothing is issued', async () => {
  const demo = { ...cluster(temporaryFolder()), backup: {} as ClusterSpec['backup'] }
  await assert.rejects(prepareClients(demo, parseOptions([]), prompts), {
    exit: 2,
    message: `${demo.pki.directory} has no client CA`,
  })
})

test(
  'A certificate from pki.from is copied if it has the client’s name and is not revoked',
  needs('openssl'),
  async () => {
    const { certs, demo } = providedCertificates()
    const access = { 'team-a': { write: [], read: ['/it’s/'], all: false } }
    const site = () => ({ ...demo(), etcd, haproxy, access, authentication: true })
    const prepare = async () => clientAccess.prepare!(forRun(site()), parseOptions([]), prompts)
    await assert.rejects(prepare, { exit: 2, message: /no file for the client certificate of team-a/ })
    certs.client('team-a', { subject: '/CN=other' })
    await assert.rejects(prepare, {
      exit: 2,
      message: 'certs/team-a.pem has the common name other, not team-a',
    })
    certs.client('team-a')
    await prepare()

    const folder = clientFolders(site())[0]!
    await update(site(), folder)
    const file = (name: string) => readFileSync(join(folder.path, name), 'utf8')
    assert.equal(file('team-a.crt').trim(), certs.read('team-a.pem').trim())
    assert.match(file('etcdctl.env'), /^export ETCDCTL_ENDPOINTS=https:\/\/10\.0\.0\.20:2379$/m)
    assert.match(file('README.md'), /^ {4}etcdctl get --prefix --limit 10 '\/it’s\/'$/m)

    moveToRevoked(writable(site()), ['team-a'])
    await assert.rejects(prepare, { exit: 2, message: 'certs/team-a.pem is revoked' })
  },
)

test(
  'The password survives a renewal and a kill, and its files are made private again',
  slowTest(),
  async () => {
    const { w, demo } = await runningCluster()
    const folder = folderOf(demo, 'pg-main')
    const password = () => readFileSync(join(folder.path, 'password'), 'utf8')
    const again = () => update(demo, folderOf(demo, 'pg-main'), w)
    await again()
    const first = password()
    rmSync(join(folder.path, 'password'))
    assert.deepEqual(await again(), ['it gets a new password'])
    const second = password()
    assert.notEqual(second, first)
    for (const damage of [
      () => rmSync(folder.certificate),
      () => chmodSync(join(folder.path, 'patroni.yml'), 0o644),
      () => renameSync(folder.path, `${folder.path}.before-29990101T000000000Z`),
    ]) {
      damage()
      assert.equal((await again()).length, 1)
      assert.equal(password(), second)
    }
    writeFileSync(join(folder.path, 'password'), 'two words')
    await assert.rejects(again(), { message: /has a space/ })
  },
)

test(
  'A certificate for Patroni from pki.from may have a common name only while authentication stays off',
  needs('openssl'),
  async () => {
    const { certs, demo } = providedCertificates()
    const prepare = (authentication: boolean) =>
      prepareClients(
        { ...demo(), authentication, access: { pg: CLIENTS['pg-main']! } },
        parseOptions([]),
        prompts,
      )
    certs.client('pg')
    await prepare(false)
    await assert.rejects(prepare(true), { exit: 2, message: 'certs/pg.pem has a common name' })
    certs.client('pg', { subject: '/O=pg' })
    await prepare(true)
  },
)
