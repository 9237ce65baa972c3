import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { hostCertificates } from '../../../../../runbooks/05-pki.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { providedPair } from '../../../../../runbooks/etcd/pki/host-certificates.ts'
import { uncoveredSourceAddress } from '../../../../../runbooks/etcd/pki/host-names.ts'
import { localRecord } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { prepareCertificates } from '../../../../../runbooks/etcd/pki/prepare.ts'
import { localAddress, pairFor, verifiedName } from '../../../../../runbooks/etcd/pki/provided.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { needs } from '../../../../simulation/needs.ts'
import { memberWith, NO_PROMPTS, uploadsOf } from '../../../../simulation/pki/fixtures.ts'
import { CLIENTS, MEMBERS, openssl, providedCertificates } from '../../../../simulation/pki/openssl.ts'
import { writable } from '../../../../simulation/writable.ts'

/** Verifies `pki.from`. Returns the files of etcd1's server, etcd3's peer, admin and health check certificates. */
const filesUsed = async (cluster: ClusterSpec) => {
  await prepareCertificates(cluster, {}, NO_PROMPTS)
  const uses = [
    ['server', 0],
    ['peer', 2],
    ['admin', 0],
    ['check', 0],
  ] as const
  return uses.map(([use, at]) => {
    const { file, key } = pairFor(cluster, use, cluster.members[at])!
    return `${file.name} ${key?.name}`
  })
}
const pemPair = (name: string) => `${name}.pem ${name}-key.pem`

test('files may be named as by cfssl or by openssl', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  assert.deepEqual(await filesUsed(demo()), ['etcd1', 'etcd3', ...CLIENTS].map(pemPair))
  for (const name of ['ca', ...MEMBERS, ...CLIENTS]) {
    renameSync(certs.at(`${name}.pem`), certs.at(`${name}.crt`))
    renameSync(certs.at(`${name}-key.pem`), certs.at(`${name}.key`))
  }
  assert.equal((await filesUsed(demo()))[0], 'etcd1.crt etcd1.key')
})

test('peers may have their own certificates and CA', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  certs.ca('peer-ca')
  for (const name of MEMBERS) certs.member(`${name}-peer`, { by: 'peer-ca' })
  assert.deepEqual(await filesUsed(demo()), ['etcd1', 'etcd3-peer', ...CLIENTS].map(pemPair))
})

for (const name of ['members', 'server', '_wildcard.example.org+4-client', 'whatever'])
  test(`all members may share the certificate ${name}.pem`, needs('openssl'), async () => {
    const { certs, demo } = providedCertificates()
    for (const member of MEMBERS) rmSync(certs.at(`${member}.pem`))
    const sans = ['10.0.0.11', '10.0.0.12', '10.0.0.13', '*.example.org']
    certs.member(name, { subject: '/O=mkcert', sans })
    assert.deepEqual(await filesUsed(demo()), [name, name, ...CLIENTS].map(pemPair))
  })

test('a certificate and its key may be in one file', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  certs.concat('admin.pem', 'admin.pem', 'admin-key.pem')
  rmSync(certs.at('admin-key.pem'))
  assert.equal((await filesUsed(demo()))[2], 'admin.pem admin.pem')
})

test('a certificate may have an intermediate CA, and no extended key usage', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  certs.ca('issuing', { by: 'ca' })
  certs.member('etcd2', { by: 'issuing', purposes: '' })
  certs.concat('etcd2.pem', 'etcd2.pem', 'issuing.pem')
  await filesUsed(demo())
})

for (const [label, key, command] of [
  ['RSA PRIVATE KEY', 'rsa:2048', ['rsa', '-traditional']],
  ['PRIVATE KEY', 'rsa:2048', ['pkey']],
  ['EC PRIVATE KEY', 'P-256', ['ec']],
] as const)
  test(`a key may have the form ${label}`, needs('openssl'), async () => {
    const { certs, demo } = providedCertificates()
    const files = certs.client('admin', { key })
    const parameters = key === 'P-256' ? openssl('ecparam', '-name', 'prime256v1') : ''
    certs.write(files.key, parameters + openssl(...command, '-in', files.key))
    assert.ok(certs.read(files.key).includes(`BEGIN ${label}`))
    await filesUsed(demo())
  })

test('local clients and HAProxy use a name that the server certificate covers', needs('openssl'), () => {
  const { certs, demo } = providedCertificates()
  const used = (sans: string[], pki = {}) => {
    certs.member('etcd1', { sans: ['10.0.0.11', ...sans] })
    const cluster = { ...demo(pki), domain: 'example.net' }
    return [localAddress(cluster, cluster.members[0]!), verifiedName(cluster, cluster.members[0]!)]
  }
  assert.deepEqual(used(['etcd1', '127.0.0.1']), ['127.0.0.1', 'etcd1'])
  assert.deepEqual(used(['localhost', '*.example.net']), ['localhost', 'etcd1.example.net'])
  assert.deepEqual(used([]), ['10.0.0.11', undefined])
  assert.deepEqual(used([], { from: undefined }), ['127.0.0.1', 'etcd1'])
})

test('a certificate is installed again only if its file changes', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  const cluster = demo()
  const { why } = providedPair(pairFor(cluster, 'peer', cluster.members[0])!)
  assert.equal(why(undefined), 'there is none yet')
  assert.equal(why(certs.read('etcd1.pem')), undefined)
  assert.equal(why(certs.read('etcd2.pem')), 'it differs from certs/etcd1.pem')
})

test('a provided certificate is recorded before its upload', needs('openssl'), async () => {
  const cluster = providedCertificates().demo()
  await prepareCertificates(cluster, {}, NO_PROMPTS)
  const member = await memberWith(cluster)
  const host = { ...member, cluster: { ...member.cluster, store: writable(cluster).store } }
  const [server] = await hostCertificates(host)
  await uploadsOf((await server!(host))!)
  assert.deepEqual(
    localRecord(cluster).map(({ name, serial }) => [name, serial]),
    [['etcd1', pairFor(cluster, 'server', host)!.file.certificates[0]!.serialNumber]],
  )
})

test(
  'a provided peer certificate must cover the source address of its member',
  needs('openssl'),
  async () => {
    const { demo } = providedCertificates()
    const from = async (source: string) =>
      uncoveredSourceAddress(await memberWith(demo(), { output: `10.0.0.13 dev eth0 src ${source} uid 0` }))
    assert.equal(await from('10.0.0.11'), undefined)
    const problem = await from('10.9.0.12')
    assert.equal(problem?.exit, 5)
    assert.equal(problem?.message, 'etcd1: its peer certificate certs/etcd1.pem does not cover 10.9.0.12')
    assert.match(adviceText(problem?.details.next), /10\.9\.0\.12/)
  },
)
