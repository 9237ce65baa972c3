import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pair } from '../../../lib/inventory/paths.ts'
import { inspectCertificate } from '../../../lib/pki/certificate.ts'
import { decodeCrl, encodeCrl } from '../../../lib/pki/crl.ts'
import { issue } from '../../../lib/pki/issue.ts'
import { revocationList, revokedButInUse, revokedLocally } from '../../../lib/pki/revocation.ts'
import { fakeCluster } from '../fake-hosts.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { authority, cluster, memberWith, NOW, spec, uploadsOf } from './fixtures.ts'

test('a CRL has the format that openssl and etcd read, and can be parsed again', () => {
  // openssl crl -inform DER -text: Version 2, Serial Number: 80AB
  const one =
    '30493038020101300a06082a8648ce3d0403023000170d3236303130313030303030305a3016301402030080ab170d3236303130313030303030305a300a06082a8648ce3d040302030100'
  assert.equal(encodeCrl(['80AB']).toString('hex'), one)
  const many = Array.from({ length: 15_000 }, (_, at) => (at + 0x4000).toString(16).toUpperCase())
  for (const serials of [[], ['7F'], many]) assert.deepEqual(decodeCrl(encodeCrl(serials)), serials)
})

test('each member’s CRL gets the local revocations, and those of all other members', async () => {
  const demo = cluster(temporaryFolder())
  const revoked = join(demo.pki.directory, 'revoked')
  mkdirSync(revoked, { recursive: true })
  const { certificate } = await issue(spec(), await authority(), NOW)
  writeFileSync(join(revoked, 'any name'), new X509Certificate(certificate).raw)
  const { serial } = inspectCertificate(certificate)!
  const { members } = await fakeCluster(
    demo,
    ({ name }) =>
      query =>
        query.includes('base64') ? encodeCrl(name === 'etcd1' ? ['4711'] : []).toString('base64') : undefined,
  )
  for (const host of members)
    assert.deepEqual(await uploadsOf(await revocationList(host, revokedLocally(demo))), [
      encodeCrl([serial, '4711'].sort()),
    ])

  for (const name of ['client', 'peer'] as const) {
    const host = await memberWith(demo, { [`text ${pair(name).certificate}`]: certificate })
    assert.match(String(await revokedButInUse(host)), /etcd1 still uses the certificate revoked\/any name/)
  }
})
