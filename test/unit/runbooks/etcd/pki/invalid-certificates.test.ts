import assert from 'node:assert/strict'
import { cpSync, renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { prepareCertificates } from '../../../../../runbooks/etcd/pki/prepare.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { needs } from '../../../../simulation/needs.ts'
import { NO_PROMPTS } from '../../../../simulation/pki/fixtures.ts'
import { type CertificateFolder, openssl, providedCertificates } from '../../../../simulation/pki/openssl.ts'

/** Gives etcd2 a certificate from an intermediate CA. Its file contains `chain`. */
const fromIntermediate =
  (...chain: string[]) =>
  (certs: CertificateFolder) => {
    certs.ca('policy', { by: 'ca' })
    certs.ca('issuing', { by: 'policy', subject: '/CN=Issuing CA' })
    certs.member('etcd2', { by: 'issuing' })
    certs.concat('etcd2.pem', ...chain)
  }

const ROWS: [damage: (certs: CertificateFolder) => void, what: string, next: RegExp][] = [
  [
    certs => cpSync(certs.at('etcd1-key.pem'), certs.at('etcd2-key.pem')),
    'certs/etcd2.pem does not belong to its private key',
    /the key that the certificate was issued for/,
  ],
  [
    certs => certs.member('etcd2', { sans: ['etcd2'] }),
    'certs/etcd2.pem does not cover 10.0.0.12',
    /reissue it with all of these .*: .*10\.0\.0\.12/,
  ],
  [
    certs => certs.member('etcd2', { purposes: 'serverAuth' }),
    'certs/etcd2.pem lacks clientAuth in its extended key usage',
    /mkcert: -client/,
  ],
  [
    certs => certs.client('admin', { purposes: 'serverAuth' }),
    'certs/admin.pem lacks clientAuth in its extended key usage',
    /"client auth"/,
  ],
  [
    certs => certs.member('etcd2', { key: 'rsa:1024' }),
    'certs/etcd2.pem has a key that is too weak: rsa-1024',
    /RSA 2048/,
  ],
  [
    certs => certs.member('etcd2', { curveEncoding: 'explicit' }),
    'certs/etcd2.pem has an EC key with explicit curve parameters',
    /ec_param_enc:named_curve/,
  ],
  [
    certs => {
      certs.ca('next', { curveEncoding: 'explicit' })
      certs.concat('ca.pem', 'ca.pem', 'next.pem')
    },
    'certs/ca.pem has an EC key with explicit curve parameters',
    /ec_param_enc:named_curve/,
  ],
  [certs => certs.member('etcd2', { digest: 'sha1' }), 'certs/etcd2.pem is signed with SHA-1', /SHA-256/],
  [
    certs => certs.member('etcd2', { isCa: true }),
    'certs/etcd2.pem is a CA (CA:TRUE), not a leaf',
    /CA:FALSE/,
  ],
  [
    fromIntermediate('issuing.pem', 'etcd2.pem'),
    'certs/etcd2.pem has its chain in the wrong order: the certificate of its key is not the first',
    /cat leaf\.pem intermediate\.pem/,
  ],
  [
    fromIntermediate('etcd2.pem', 'policy.pem', 'issuing.pem'),
    'certs/etcd2.pem has its chain in the wrong order',
    /in that order/,
  ],
  [
    fromIntermediate('etcd2.pem'),
    'certs/etcd2.pem was issued by Issuing CA, not by the configured CA (ca)',
    /append/,
  ],
  [
    certs => {
      certs.ca('other', { subject: '/CN=Other CA' })
      certs.member('etcd2', { by: 'other' })
    },
    'certs/etcd2.pem was issued by Other CA, not by the configured CA (ca)',
    /append its certificate .* configure it as the CA/,
  ],
  [certs => certs.member('etcd2', { by: '' }), 'certs/etcd2.pem is self-signed', /from that CA/],
  [
    certs => certs.ca('ca'),
    'certs/etcd1.pem names ca as its issuer, but was signed with another key',
    /the issuing CA/,
  ],
  [
    certs => {
      certs.member('etcd2', { by: 'etcd1' })
      certs.concat('etcd2.pem', 'etcd2.pem', 'etcd1.pem')
    },
    'certs/etcd2.pem was issued by etcd1, not by the configured CA (ca)',
    /append/,
  ],
  [
    certs => openssl('x509', '-in', certs.at('etcd2.pem'), '-outform', 'DER', '-out', certs.at('etcd2.pem')),
    'certs/etcd2.pem is not PEM but binary',
    /openssl x509 -inform DER/,
  ],
  [
    certs => certs.write('etcd2.pem', certs.read('etcd2.pem').slice(0, 300)),
    'certs/etcd2.pem is not PEM in UTF-8, or damaged',
    /copy it again/,
  ],
  [
    certs => certs.write('etcd2-key.pem', certs.read('etcd2-key.pem').slice(0, 100)),
    'certs/etcd2-key.pem contains no readable private key',
    /openssl pkey/,
  ],
  [
    certs => {
      openssl('pkey', '-in', certs.at('etcd2-key.pem'), '-outform', 'DER', '-out', certs.at('etcd2.key'))
      rmSync(certs.at('etcd2-key.pem'))
    },
    'certs/etcd2.key contains no readable private key',
    /openssl pkey -inform DER/,
  ],
  [
    certs => rmSync(certs.at('etcd2-key.pem')),
    'certs/etcd2.pem has no private key file',
    /etcd2-key\.pem or etcd2\.key/,
  ],
  [
    certs => rmSync(certs.at('admin.pem')),
    'the directory certs has no file for the admin’s client certificate',
    /put admin\.pem and admin-key\.pem there .*clientAuth/,
  ],
  [
    certs => cpSync(certs.at('etcd1.pem'), certs.at('etcd2.crt')),
    'the directory certs has more than one file for the server certificate of etcd2: certs/etcd2.crt and certs/etcd2.pem',
    /etcd2-server\.pem/,
  ],
  [
    certs => cpSync(certs.at('etcd1.pem'), certs.at('ca.pem')),
    'certs/ca.pem contains etcd1, which is not a CA (it lacks CA:TRUE, or keyCertSign in its key usage)',
    /the issuing CA/,
  ],
  [
    certs => renameSync(certs.at('ca.pem'), certs.at('away')),
    'the directory certs has no file for the CA that has issued the server and client certificates',
    /ca\.pem/,
  ],
  [
    certs => certs.client('haproxy-check', { subject: '/CN=root' }),
    'certs/haproxy-check.pem has the common name root, which is the admin user',
    /another name/,
  ],
]

for (const [damage, what, next] of ROWS)
  test(`refused before any host is contacted: ${what}`, needs('openssl'), async () => {
    const { certs, demo } = providedCertificates()
    damage(certs)
    const error: Problem = await prepareCertificates(demo(), {}, NO_PROMPTS).catch(error => error)
    assert.equal(error?.exit, 2)
    const sentences = error.message.split('\n').map(line => line.replace(/^ +(\d+\. )?/, ''))
    assert.ok(sentences.includes(what), sentences.join('\n'))
    assert.match(adviceText(error.details.next), next)
  })

test(
  'keys and certificates may have a byte order mark and Windows line endings',
  needs('openssl'),
  async () => {
    const { certs, demo } = providedCertificates()
    for (const name of ['ca.pem', 'etcd2.pem', 'etcd2-key.pem'])
      certs.write(name, `\uFEFF${certs.read(name).replaceAll('\n', '\r\n')}`)
    await assert.doesNotReject(prepareCertificates(demo(), {}, NO_PROMPTS))
  },
)
