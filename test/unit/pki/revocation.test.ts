import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sha256 } from '../../../lib/hosts/files.ts'
import type { File, LiveCluster } from '../../../lib/hosts/host.ts'
import { pair, revokedFile } from '../../../lib/inventory/paths.ts'
import { inspectCertificate } from '../../../lib/pki/certificate.ts'
import { issue } from '../../../lib/pki/issue.ts'
import { listOf, needsRevoked, revocationList, revokedHere, serialsIn } from '../../../lib/pki/revocation.ts'
import { authority, cluster, inFolder, live, NOW, spec } from './fixtures.ts'

test('a list is what openssl and etcd 3.4 to 3.7 read, and reads back', () => {
  // openssl crl -inform DER -text: Version 2, Serial Number: 80AB
  const one =
    '30493038020101300a06082a8648ce3d0403023000170d3236303130313030303030305a3016301402030080ab170d3236303130313030303030305a300a06082a8648ce3d040302030100'
  assert.equal(listOf(['80AB']).toString('hex'), one)
  const many = Array.from({ length: 15_000 }, (_, at) => (at + 0x4000).toString(16).toUpperCase())
  for (const serials of [[], ['7F'], many]) assert.deepEqual(serialsIn(listOf(serials)), serials)
})

test('every member’s list gets what the operator has revoked, and what any other member refuses already', () =>
  inFolder(async folder => {
    const demo = cluster(folder)
    const revoked = join(demo.pki.directory, 'revoked')
    mkdirSync(revoked, { recursive: true })
    const { certificate } = await issue(spec(), await authority(), NOW)
    writeFileSync(join(revoked, 'any name'), new X509Certificate(certificate).raw)
    const { serial } = inspectCertificate(certificate)!
    const lists = [['4711'], [], [serial, '4711'].sort()]
    const site = demo as LiveCluster
    site.members = demo.members.map((member, at) => {
      const list = listOf(lists[at]!)
      const file: Partial<File> = {
        type: 'file',
        mode: '0644',
        owner: 'root',
        group: 'root',
        sha256: sha256(list),
      }
      return live(site, member, { files: { [revokedFile]: file }, output: list.toString('base64') })
    })
    const wanted = await Promise.all(
      site.members.map(async host => {
        const [input] = revocationList(host, revokedHere(demo))?.commands[0]?.inputs ?? []
        return typeof input === 'function' ? serialsIn(await input()) : undefined
      }),
    )
    assert.deepEqual(wanted, [lists[2], lists[2], undefined])
    const showing = (name: string) =>
      live(site, demo.members[0]!, { texts: { [pair(name as 'client').certificate]: certificate } })
    assert.match(String(needsRevoked(showing('client'))), /etcd1 itself still shows .* revoked\/any name/)
    assert.match(String(needsRevoked(showing('peer'))), /etcd1 itself still shows/)
  }))
