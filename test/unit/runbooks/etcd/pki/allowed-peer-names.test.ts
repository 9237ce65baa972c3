import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { allowedPeerNames } from '../../../../../runbooks/etcd/pki/allowed-peer-names.ts'
import { CA_KINDS } from '../../../../../runbooks/etcd/pki/ca.ts'
import { addFirstCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { needs } from '../../../../simulation/needs.ts'
import { CLIENTS, MEMBERS, providedCertificates, type Request } from '../../../../simulation/pki/openssl.ts'
import { writable } from '../../../../simulation/writable.ts'

const guard = (cluster: ClusterSpec, etcd: Partial<ClusterSpec['etcd']> = {}) => {
  cluster.etcd = { ...cluster.etcd, version: '3.5.33', style: 'file', config: {}, ...etcd }
  return allowedPeerNames(cluster)
}

/** A cluster whose members and clients have certificates from the same CA. */
const sharingCa = (members: Request, clients?: Request) => {
  const { certs, demo } = providedCertificates()
  for (const name of MEMBERS) certs.member(name, members)
  for (const name of CLIENTS) certs.client(name, clients)
  return demo()
}

test(
  'peers are recognized by a common name, or else a DNS name, that no client has',
  needs('openssl'),
  () => {
    assert.deepEqual(guard(sharingCa({ subject: '/CN=members' })), { 'allowed-cn': ['members'] })
    assert.deepEqual(guard(sharingCa({ sans: ['peers.example'] })), { 'allowed-hostname': ['peers.example'] })
    const mkcert = (name: string) => ({ subject: '/O=mkcert', sans: [name] })
    assert.deepEqual(guard(sharingCa(mkcert('one'), mkcert('two'))), { 'allowed-hostname': ['one'] })
  },
)

test('peer certificates without such a name are refused', needs('openssl'), () => {
  const message = 'etcd cannot distinguish the peer certificates from client certificates'
  for (const subject of [undefined, '/CN=same']) {
    const { certs, demo } = providedCertificates()
    for (const name of MEMBERS) certs.member(name, { subject, sans: [name] })
    certs.client('admin', { subject, sans: ['etcd.example.org'] })
    assert.throws(() => guard(demo()), { exit: 2, message })
  }
})

test(
  'the refusal names the file of an unlisted member, and its command ends the refusal',
  needs('openssl'),
  () => {
    const { certs, demo } = providedCertificates()
    for (const name of [...MEMBERS, 'etcd4']) certs.member(name, { subject: '/CN=members' })
    assert.throws(
      () => guard(demo()),
      ({ details }: Problem) => {
        const commands = adviceText(details.next).match(/^mv .*/gm)!
        assert.deepEqual(commands, [`mv ${certs.at('etcd4.pem')} ${certs.at('etcd4.pem.unused')}`])
        return !execSync(commands[0]!).length
      },
    )
    assert.deepEqual(guard(demo()), { 'allowed-cn': ['members'] })
  },
)

test('a missing or damaged CA file does not count as a separate CA', needs('openssl'), () => {
  for (const damage of [rmSync, (path: string) => writeFileSync(path, 'version https://git-lfs')]) {
    const { certs, demo } = providedCertificates()
    damage(certs.at('ca.pem'))
    assert.throws(() => guard(demo()), { exit: 2, message: /CA is missing or damaged/ })
  }
})

test('names in the inventory are not replaced', needs('openssl'), () => {
  const config = { 'peer-transport-security': { 'allowed-cn': ['a', 'b', 'c'] } }
  assert.deepEqual(guard(providedCertificates().demo(), { config }), {})
})

test('an empty list in the inventory is refused', needs('openssl'), () => {
  for (const key of ['allowed-cn', 'allowed-hostname']) {
    const config = { 'peer-transport-security': { [key]: [] } }
    assert.throws(() => guard(providedCertificates().demo(), { config }), { exit: 2, message: /empty list/ })
  }
})

test('an etcd that cannot read the setting from a file needs flags', needs('openssl'), () => {
  const cluster = sharingCa({ subject: '/CN=members' })
  for (const version of ['3.4.45', '3.5.13']) {
    const message = `etcd ${version} cannot read peer-cert-allowed-cn from a configuration file`
    assert.throws(() => guard(cluster, { version }), { exit: 2, message })
  }
  guard(cluster, { version: '3.4.45', style: 'flags' })
})

test(
  'no name is required while a shared CA is replaced, because the old peer certificates lack it',
  needs('openssl'),
  async () => {
    const { certs, demo } = providedCertificates()
    const cluster = demo({ from: undefined })
    mkdirSync(cluster.pki.directory, { recursive: true })
    for (const kind of CA_KINDS) await addFirstCa(writable(cluster), kind, certs.read('ca.pem'))
    for (const version of ['3.4.45', '3.5.33']) assert.deepEqual(guard(cluster, { version }), {})
  },
)

test('peers with their own CA need no name', needs('openssl'), () => {
  const { certs, demo } = providedCertificates()
  certs.ca('peer-ca')
  for (const name of MEMBERS) certs.member(`${name}-peer`, { by: 'peer-ca' })
  assert.deepEqual(guard(demo()), {})
  assert.deepEqual(guard(demo({ from: undefined })), {})
})

test(
  'with one external CA for clients and peers, the issued common name is required',
  needs('openssl'),
  () => {
    const { certs, demo } = providedCertificates()
    const ca = certs.ca('company')
    const cluster = demo({ from: undefined, clientCa: ca, peerCa: ca })
    assert.deepEqual(guard(cluster), { 'allowed-cn': ['demo etcd peer'] })
  },
)
