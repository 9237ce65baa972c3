import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import {
  chmodSync,
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { parseOptions } from '../../../lib/cli/options.ts'
import { clientFolders, moveToRevoked } from '../../../lib/clients/access.ts'
import { apiserverFolder, ensureClientFolder, prepareClients } from '../../../lib/clients/folder.ts'
import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { ensureCa } from '../../../lib/pki/ca-lifecycle.ts'
import { certificatesIn, inspectCertificate } from '../../../lib/pki/certificate.ts'
import { faultsOf } from '../../../lib/pki/validity.ts'
import clientAccess from '../../../runbooks/13-client-access.ts'
import { loaded } from '../inventory/helper.ts'
import { cluster } from '../pki/fixtures.ts'
import { providedCertificates } from '../pki/openssl.ts'
import { simulate } from '../simulation.ts'
import { temporaryFolder } from '../temporary-folder.ts'

const prompts = { secret: () => Promise.reject(new Error('asked')), canType: () => false }
const { etcd, haproxy, backup } = loaded('clusters: { demo: { members: { etcd1: 10.0.0.11 } } }')[0]!

/** Updates a folder, and checks that a rerun changes nothing. Returns the reasons for the changes. */
const update = async (cluster: ClusterSpec, folder = apiserverFolder(cluster)): Promise<string[]> => {
  const w = simulate({ ...cluster, backup })
  await w.run(run => ensureClientFolder(run, folder))
  assert.equal(await w.run(run => ensureClientFolder(run, folder)), 0)
  return w.events.flatMap(event => (event.event === 'step-end' ? event.changes.map(({ how }) => how) : []))
}
const serial = (cluster: ClusterSpec) =>
  inspectCertificate(readFileSync(apiserverFolder(cluster).certificate, 'utf8'))?.serial
const mode = (path: string) => (statSync(path).mode & 0o777).toString(8)
const former = (cluster: ClusterSpec) =>
  readdirSync(cluster.pki.directory).filter(name => name.startsWith('kubernetes.before-'))

/** A cluster with a client CA and the certificate issued. */
const issued = async (pki: Partial<ClusterSpec['pki']> = {}) => {
  const demo = cluster(temporaryFolder(), pki)
  await ensureCa(demo, 'client', new Date())
  assert.deepEqual(await update(demo), ['there is none yet'])
  return demo
}

test('The certificate names the user, is only for clients, and has a private key file', async () => {
  const demo = await issued({ organization: 'system:masters' })
  const { path: folder, ca, certificate, key } = apiserverFolder(demo)
  const facts = inspectCertificate(readFileSync(certificate, 'utf8'))!
  assert.equal(facts.commonName, 'kube-apiserver-etcd-client')
  assert.equal(facts.organization, 'system:masters')
  assert.deepEqual([facts.purposes, facts.sans], [['clientAuth'], []])
  assert.deepEqual([folder, certificate, key].map(mode), ['700', '600', '600'])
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
  const old = readFileSync(join(demo.pki.directory, kept!, 'apiserver-etcd-client.crt'), 'utf8')
  assert.equal(inspectCertificate(old)?.serial, before)
})

test('A missing or wrong key causes a new certificate', async () => {
  const demo = await issued()
  const { key } = apiserverFolder(demo)
  const other = readFileSync(key)
  rmSync(key)
  assert.deepEqual(await update(demo), ['the private key is missing or does not match'])
  writeFileSync(key, other)
  assert.deepEqual(await update(demo), ['the private key is missing or does not match'])
})

test('A changed CA file or a readable key is repaired, and the certificate stays', async () => {
  const demo = await issued()
  const before = serial(demo)
  const { ca, path: folder, key } = apiserverFolder(demo)
  writeFileSync(ca, 'another')
  assert.deepEqual(await update(demo), ['etcd-ca.crt is out of date'])
  chmodSync(key, 0o644)
  assert.deepEqual(await update(demo), ['other users can read the key'])
  chmodSync(folder, 0o755)
  assert.deepEqual(await update(demo), ['other users can read the key'])
  assert.deepEqual([mode(folder), mode(key), serial(demo)], ['700', '600', before])
})

test('A run that is killed while writing leaves the old pair or none, and resumes', async () => {
  const demo = await issued()
  const { path: folder } = apiserverFolder(demo)
  const staged = join(dirname(folder), '.kubernetes.part')
  const before = serial(demo)
  // Killed while staging: only one of two files has been written.
  cpSync(folder, staged, { recursive: true })
  rmSync(join(staged, 'apiserver-etcd-client.crt'))
  assert.deepEqual(await update(demo), [])
  assert.equal(serial(demo), before)
  // Killed between the two renames.
  renameSync(folder, `${folder}.before-20261121T100000Z`)
  assert.deepEqual(await update(demo), ['there is none yet'])
  assert.deepEqual(former(demo), ['kubernetes.before-20261121T100000Z'])
  assert.ok(!readdirSync(dirname(folder)).includes('.kubernetes.part'))
})

test('Without a client CA nothing is issued', async () => {
  const demo = cluster(temporaryFolder())
  await assert.rejects(prepareClients(demo, ['team-a'], parseOptions([]), prompts), {
    exit: 2,
    message: `${demo.pki.directory} has no client CA`,
  })
})

test('A certificate from pki.from is copied if it has the client’s name and is not revoked', async () => {
  const { certs, demo } = providedCertificates()
  const access = { 'team-a': { write: [], read: ['/it’s/'], all: false } }
  const site = () => ({ ...demo(), etcd, haproxy, access })
  const prepare = async () => clientAccess.prepare!(site(), parseOptions([]), prompts)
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

  moveToRevoked(site(), ['team-a'])
  await assert.rejects(prepare, { exit: 2, message: 'certs/team-a.pem is revoked' })
})
