import assert from 'node:assert/strict'
import { createPublicKey } from 'node:crypto'
import { test } from 'node:test'
import {
  type CertificateSpec,
  certificatesIn,
  readableCertificates,
} from '../../../../../runbooks/etcd/pki/certificate.ts'
import { issue, serialAndDates, signCertificate } from '../../../../../runbooks/etcd/pki/issue.ts'
import { newKey } from '../../../../../runbooks/etcd/pki/keys.ts'
import { faultsOf, whyReissue } from '../../../../../runbooks/etcd/pki/validity.ts'
import { authority, later, NOW, spec } from '../../../../simulation/pki/fixtures.ts'

const ca = await authority()
const other = await authority()
const leaf = await issue(spec(), ca, NOW)
const issued = leaf.certificate

const base = { cas: certificatesIn(ca.certificate), key: leaf.key, ...spec(), now: NOW }
const wrong = (more: Partial<typeof base> = {}, pem = issued) =>
  faultsOf(readableCertificates(pem), { ...base, ...more }).map(({ what }) => what)

test('a new certificate is valid', () => assert.deepEqual(wrong(), []))

test('all faults are reported together', () => {
  assert.deepEqual(wrong({ cas: certificatesIn(other.certificate), sans: ['IP:10.0.0.12', 'IP:0:0::1'] }), [
    `was issued by ${ca.facts.commonName}, not by the configured CA (${other.facts.commonName})`,
    'does not cover 10.0.0.12',
  ])
})

test('dates of the certificate and of its CA are checked', () => {
  assert.deepEqual(wrong({ now: later(366) }), ['expired on 2027-09-01'])
  assert.deepEqual(wrong({ now: later(-1) }), [
    `was issued by ${ca.facts.commonName}, which is not valid before 2026-09-01`,
    'is not valid before 2026-09-01',
  ])
})

test('a certificate that a leaf signed is refused, even with that leaf in its chain', async () => {
  const key = await newKey('ecdsa-p256')
  const forged = signCertificate(spec(), createPublicKey(key), leaf, serialAndDates(9, NOW))
  for (const pem of [forged, forged + issued])
    assert.match(wrong({ key }, pem).join(), /^was issued by etcd1 server, not by the configured CA/)
})

const why = (more: Partial<CertificateSpec> = {}, now = NOW, pem: string | undefined = issued) =>
  whyReissue(spec(more), pem, ca.certificate, now)

test('a correct certificate is kept, even with surrounding text', () => {
  assert.equal(why(), undefined)
  assert.equal(why({}, later(243)), undefined)
  assert.equal(why({}, NOW, `# managed\r\n${issued.replaceAll('\n', '\r\n')}\n\n`), undefined)
})

test('one that is missing, unreadable or a CA is reissued', () => {
  const unreadable = 'it cannot be read'
  assert.equal(whyReissue(spec(), undefined, ca.certificate, NOW), 'there is none yet')
  assert.equal(why({}, NOW, ''), 'there is none yet')
  assert.equal(why({}, NOW, 'garbage'), unreadable)
  assert.equal(why({}, NOW, issued.replace(/\n[^\n]+\n/, '\n')), unreadable)
  assert.equal(why({}, NOW, ca.certificate), 'it is a CA (CA:TRUE), not a leaf')
})

test('a certificate from another CA is reissued', () => {
  assert.match(
    whyReissue(spec(), issued, other.certificate, NOW) ?? '',
    /^it was issued by demo etcd client CA .*, not by the configured CA/,
  )
})

test('a certificate is reissued if its content differs', () => {
  const { sans } = spec()
  assert.equal(why({ sans: [...sans, 'IP:10.0.0.99'] }), 'it does not cover 10.0.0.99')
  assert.equal(why({ sans: sans.slice(0, 3) }), 'it still covers IP:127.0.0.1, IP:::1')
  assert.equal(why({ commonName: 'root' }), 'its common name is etcd1 server, not root')
  assert.equal(why({ organization: 'Example' }), 'its organization is empty, not Example')
  assert.equal(why({ algorithm: 'rsa-2048' }), 'its key is ecdsa-p256, not rsa-2048')
  const purposes = 'its extended key usage is serverAuth, clientAuth, not clientAuth'
  assert.equal(why({ purposes: ['clientAuth'] }), purposes)
})

test('a certificate is reissued from the last third of its life on, and outside its life', () => {
  assert.equal(why({}, later(244)), 'less than a third of its lifetime is left (121 days)')
  assert.equal(why({}, later(366)), 'it expired on 2027-09-01')
  assert.match(why({}, later(-1)) ?? '', /is not valid before 2026-09-01$/)
})
