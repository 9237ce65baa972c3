import assert from 'node:assert/strict'
import { createHash, createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { KeyAlgorithm } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import {
  daysLeft,
  inspectCertificate,
  san,
  sansOf,
  splitPem,
} from '../../../../../runbooks/etcd/pki/certificate.ts'
import { issue, serialAndDates, signCertificate } from '../../../../../runbooks/etcd/pki/issue.ts'
import { algorithmOf, type KeyPair, newKey } from '../../../../../runbooks/etcd/pki/keys.ts'
import { needs } from '../../../../simulation/needs.ts'
import { authority, later, NOW, spec } from '../../../../simulation/pki/fixtures.ts'
import { certificateFolder, openssl } from '../../../../simulation/pki/openssl.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const { at, write } = certificateFolder()

const verify = (leaf: KeyPair, ca: KeyPair, purpose: string) => {
  write('ca', ca.certificate)
  write('leaf', leaf.certificate)
  const options = ['-x509_strict', '-attime', String(NOW.getTime() / 1000), '-purpose', purpose]
  assert.match(openssl('verify', ...options, '-CAfile', at('ca'), at('leaf')), /: OK/)
}

const textOf = ({ certificate }: KeyPair) => {
  write('pem', certificate)
  const text = openssl('x509', '-in', at('pem'), '-noout', '-text', '-nameopt', 'utf8,sep_comma_plus_space')
  return text.replace(/\s+/g, ' ')
}

const ca = await authority()
const kinds: KeyAlgorithm[] = ['ecdsa-p256', 'ecdsa-p384', 'rsa-2048']

for (const ofCa of kinds)
  for (const ofLeaf of kinds)
    test(`openssl and node accept a ${ofLeaf} leaf from a ${ofCa} CA`, needs('openssl'), async () => {
      const ca = await authority(ofCa)
      const leaf = await issue(spec({ algorithm: ofLeaf }), ca, NOW)
      for (const purpose of ['sslserver', 'sslclient']) verify(leaf, ca, purpose)
      const [x, issuer] = [new X509Certificate(leaf.certificate), new X509Certificate(ca.certificate)]
      assert.ok(x.checkIssued(issuer) && x.verify(issuer.publicKey) && issuer.verify(issuer.publicKey))
      assert.ok(x.checkPrivateKey(leaf.key))
      assert.equal(algorithmOf(x.publicKey), ofLeaf)
      assert.deepEqual(
        [x.checkIP('::1'), x.checkHost('etcd1'), x.checkIP('10.0.0.12')],
        ['::1', 'etcd1', undefined],
      )
    })

test(
  'a client certificate is not good for a server, nor one for servers for a client',
  needs('openssl'),
  async () => {
    for (const [own, other, purpose] of [
      ['sslclient', 'sslserver', 'clientAuth'],
      ['sslserver', 'sslclient', 'serverAuth'],
    ] as const) {
      const leaf = await issue(spec({ purposes: [purpose] }), ca, NOW)
      verify(leaf, ca, own)
      assert.throws(() => verify(leaf, ca, other), /purpose/)
    }
  },
)

test('openssl reads back every extension of a leaf and of its CA', needs('openssl'), async () => {
  const leaf = await issue(spec({ algorithm: 'rsa-2048', organization: 'Köln, Inc.' }), ca, NOW)
  const [ofLeaf, ofCa] = [textOf(leaf), textOf(ca)]
  for (const part of [
    'Version: 3 (0x2)',
    'Subject: O=Köln, Inc., CN=etcd1 server',
    'Not Before: Sep 1 11:55:00 2026 GMT Not After : Sep 1 12:00:00 2027 GMT',
    'X509v3 Basic Constraints: critical CA:FALSE',
    'X509v3 Key Usage: critical Digital Signature, Key Encipherment',
    'X509v3 Extended Key Usage: TLS Web Server Authentication, TLS Web Client Authentication',
    'DNS:etcd1, DNS:localhost, IP Address:10.0.0.11, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1',
  ])
    assert.ok(ofLeaf.includes(part), `${part}\nis not in\n${ofLeaf}`)
  for (const part of ['critical CA:TRUE, pathlen:1', 'Key Usage: critical Certificate Sign, CRL Sign'])
    assert.ok(ofCa.includes(part), part)
  const identifier = /Subject Key Identifier: ([0-9A-F:]+)/.exec(ofCa)?.[1]
  assert.ok(identifier && ofLeaf.includes(`Authority Key Identifier: ${identifier}`))
})

test('the encoding of the signed data is stable', () => {
  const base64 = (hex: string) => Buffer.from(hex.padStart(64, '0'), 'hex').toString('base64url')
  // The private key 1, whose public half is the base point of P-256 (SP 800-186, section 3.2.1.3).
  const x = base64('6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296')
  const y = base64('4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5')
  const key = createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', d: base64('1'), x, y } })
  const when = { serial: Buffer.alloc(16, 0x41), notBefore: NOW, notAfter: later(1) }
  const pem = signCertificate(spec({ organization: 'Köln, Inc.' }), createPublicKey(key), { key }, when)
  // The certificate and its first part each have a four-byte header with the length.
  const { raw } = new X509Certificate(pem)
  assert.equal(
    createHash('sha256')
      .update(raw.subarray(4, 8 + raw.readUInt16BE(6)))
      .digest('hex'),
    '96c93ea01f579cbfde032fcc7ca69e46f250fe7902af4dd442d646de16404ac2',
  )
})

test('serial numbers are positive, 16 bytes long and differ', () => {
  const serials = Array.from({ length: 200 }, () => serialAndDates(1, NOW).serial.toString('hex'))
  for (const serial of serials) assert.match(serial, /^[4-7][0-9a-f]{31}$/)
  assert.equal(new Set(serials).size, 200)
})

test('a leaf never outlives its CA', async () => {
  const { certificate } = await issue(spec(), ca, later(3600))
  assert.equal(new X509Certificate(certificate).validTo, new X509Certificate(ca.certificate).validTo)
})

test('dates from 2050 on are written in the other type and read back alike', async () => {
  const key = await newKey('ecdsa-p256')
  const when = { ...serialAndDates(1, NOW), notAfter: new Date('2051-02-03T04:05:06Z') }
  const pem = signCertificate(spec(), createPublicKey(key), { key }, when)
  assert.equal(new Date(new X509Certificate(pem).validTo).getTime(), when.notAfter.getTime())
})

test('a certificate is read back as plain data, backdated by five minutes', async () => {
  const { certificate } = await issue(spec({ organization: 'Ops, "west"' }), ca, NOW)
  const facts = inspectCertificate(certificate)!
  assert.deepEqual(facts, {
    commonName: 'etcd1 server',
    organization: 'Ops, "west"',
    serial: new X509Certificate(certificate).serialNumber,
    notBefore: new Date('2026-09-01T11:55:00Z'),
    notAfter: new Date('2027-09-01T12:00:00Z'),
    sans: spec().sans,
    purposes: ['serverAuth', 'clientAuth'],
    isCa: false,
    algorithm: 'ecdsa-p256',
    pem: certificate,
  })
  assert.deepEqual([ca.facts.isCa, ca.facts.purposes, ca.facts.sans], [true, [], []])
  assert.deepEqual(
    [NOW, later(364.5), later(365.5)].map(now => daysLeft(facts, now)),
    [365, 0, -1],
  )
  assert.equal(splitPem(`a\n${certificate}b\n${ca.certificate}`).length, 2)
  for (const text of ['', 'x', '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----'])
    assert.equal(inspectCertificate(text), undefined)
})

test('an IPv6 address has one spelling, without its zone', () => {
  assert.equal(san('FE80:0:0:0:0:0:0:1%eth0'), 'IP:fe80::1')
  assert.equal(san('10.0.0.1'), 'IP:10.0.0.1')
})

test('names are listed once each and in a stable order, and empty ones are left out', () => {
  const sans = sansOf(['etcd1', undefined, '10.0.0.2', 'ETCD1', '', '10.0.0.2', '0:0::1'])
  assert.deepEqual(sans, ['DNS:etcd1', 'IP:10.0.0.2', 'IP:::1'])
})

test('a name that no certificate can carry is bad usage', () => {
  for (const name of ['etcd 1', 'etcd,1', 'bücher.example', 'a:b'])
    assert.throws(() => san(name), { exit: 2, message: new RegExp(name) })
})

test('any names survive a round trip through a certificate', slowTest(), async () => {
  const name = fc.oneof(fc.domain(), fc.ipV4(), fc.ipV6())
  await fc.assert(
    fc.property(fc.array(name, { maxLength: 12 }), async names => {
      const sans = sansOf(names)
      const { certificate } = await issue(spec({ sans }), ca, NOW)
      assert.deepEqual(inspectCertificate(certificate)?.sans, sans)
    }),
    { numRuns: 60 },
  )
})
