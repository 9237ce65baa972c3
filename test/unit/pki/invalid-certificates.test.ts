import assert from 'node:assert/strict'
import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Problem } from '../../../lib/errors/problem.ts'
import { prepareCertificates } from '../../../lib/pki/prepare.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { NO_PROMPTS } from './fixtures.ts'
import {
  BOTH,
  CLIENT,
  complete,
  covering,
  externalCertificates,
  NO_CA,
  openssl,
  type Workshop,
  workshop,
} from './workshop.ts'

const good = temporaryFolder()
complete(workshop(good))

const ETCD2 = covering('etcd2', '10.0.0.12', 'peers')
const etcd2 = (...extensions: string[]) => ({ by: 'ca', extensions: [NO_CA, BOTH, ETCD2, ...extensions] })

const refused = async (spoil: (shop: Workshop) => void) => {
  const { shop, demo } = externalCertificates()
  cpSync(join(good, 'certs'), shop.at('.'), { recursive: true })
  spoil(shop)
  try {
    await prepareCertificates(demo(), {}, NO_PROMPTS)
  } catch (error) {
    if (error instanceof Problem) return error
    throw error
  }
  return undefined
}

test('nothing is wrong with a directory that has all a cluster needs', async () => {
  assert.equal(await refused(() => {}), undefined)
})

const intermediate = (shop: Workshop) => {
  shop.ca('issuing', { by: 'ca', subject: '/CN=Issuing CA' })
  shop.make('etcd2', { by: 'issuing', extensions: [NO_CA, BOTH, ETCD2] })
}

const ROWS: [spoil: (shop: Workshop) => void, what: string, next: RegExp][] = [
  [
    shop => cpSync(shop.at('etcd1-key.pem'), shop.at('etcd2-key.pem')),
    'certs/etcd2.pem does not belong to its private key',
    /the key that the certificate was issued for/,
  ],
  [
    shop => shop.make('etcd2', { by: 'ca', extensions: [NO_CA, BOTH, covering('etcd2')] }),
    'certs/etcd2.pem does not cover 10.0.0.12',
    /reissue it with all of these .*: .*10\.0\.0\.12/,
  ],
  [
    shop => shop.make('etcd2', { by: 'ca', extensions: [NO_CA, 'extendedKeyUsage=serverAuth', ETCD2] }),
    'certs/etcd2.pem lacks clientAuth in its extended key usage',
    /mkcert: -client/,
  ],
  [
    shop => shop.make('admin', { by: 'ca', extensions: [NO_CA, 'extendedKeyUsage=serverAuth'] }),
    'certs/admin.pem lacks clientAuth in its extended key usage',
    /"client auth"/,
  ],
  [
    shop => shop.make('etcd2', { ...etcd2(), key: 'rsa:1024' }),
    'certs/etcd2.pem has a key that is too weak: rsa-1024',
    /RSA 2048/,
  ],
  [
    shop => shop.make('etcd2', { ...etcd2(), digest: 'sha1' }),
    'certs/etcd2.pem is signed with SHA-1',
    /SHA-256/,
  ],
  [
    shop => shop.make('etcd2', { by: 'ca', extensions: ['basicConstraints=CA:TRUE', BOTH, ETCD2] }),
    'certs/etcd2.pem is a CA (CA:TRUE), not a leaf',
    /CA:FALSE/,
  ],
  [
    shop => {
      intermediate(shop)
      shop.write('etcd2.pem', shop.read('issuing.pem') + shop.read('etcd2.pem'))
    },
    'certs/etcd2.pem has its chain in the wrong order: the certificate of its key is not the first',
    /cat leaf\.pem intermediate\.pem/,
  ],
  [
    shop => {
      shop.ca('policy', { by: 'ca', subject: '/CN=Policy CA' })
      shop.ca('issuing', { by: 'policy', subject: '/CN=Issuing CA' })
      shop.make('etcd2', { by: 'issuing', extensions: [NO_CA, BOTH, ETCD2] })
      shop.write('etcd2.pem', ['etcd2', 'policy', 'issuing'].map(name => shop.read(`${name}.pem`)).join(''))
    },
    'certs/etcd2.pem has its chain in the wrong order',
    /in that order/,
  ],
  [intermediate, 'certs/etcd2.pem was issued by Issuing CA, not by the configured CA (ca)', /append/],
  [
    shop => {
      shop.ca('other', { subject: '/CN=Other CA' })
      shop.make('etcd2', { by: 'other', extensions: [NO_CA, BOTH, ETCD2] })
      for (const name of ['other.pem', 'other-key.pem']) rmSync(shop.at(name))
    },
    'certs/etcd2.pem was issued by Other CA, not by the configured CA (ca)',
    /append its certificate .* configure it as the CA/,
  ],
  [
    shop => shop.make('etcd2', { extensions: [NO_CA, BOTH, ETCD2] }),
    'certs/etcd2.pem is self-signed',
    /from that CA/,
  ],
  [
    shop => shop.ca('ca'),
    'certs/etcd1.pem names ca as its issuer, but was signed with another key',
    /the issuing CA/,
  ],
  [
    shop => {
      shop.make('etcd2', { by: 'etcd1', extensions: [NO_CA, BOTH, ETCD2] })
      shop.write('etcd2.pem', shop.read('etcd2.pem') + shop.read('etcd1.pem'))
    },
    'certs/etcd2.pem was issued by etcd1, not by the configured CA (ca)',
    /append/,
  ],
  [
    shop => openssl('x509', '-in', shop.at('etcd2.pem'), '-outform', 'DER', '-out', shop.at('etcd2.pem')),
    'certs/etcd2.pem is not PEM but binary',
    /openssl x509 -inform DER/,
  ],
  [
    shop => shop.write('etcd2.pem', shop.read('etcd2.pem').slice(0, 300)),
    'certs/etcd2.pem is not PEM, or damaged',
    /copy it again/,
  ],
  [
    shop => shop.write('etcd2-key.pem', shop.read('etcd2-key.pem').slice(0, 100)),
    'certs/etcd2-key.pem contains no readable private key',
    /openssl pkey/,
  ],
  [
    shop => rmSync(shop.at('etcd2-key.pem')),
    'certs/etcd2.pem has no private key file',
    /etcd2-key\.pem or etcd2\.key/,
  ],
  [
    shop => rmSync(shop.at('admin.pem')),
    'the directory certs has no file for the admin’s client certificate',
    /put admin\.pem and admin-key\.pem there .*clientAuth/,
  ],
  [
    shop => cpSync(shop.at('etcd1.pem'), shop.at('etcd2.crt')),
    'the directory certs has more than one file for the server certificate of etcd2: certs/etcd2.crt and certs/etcd2.pem',
    /etcd2-server\.pem/,
  ],
  [
    shop => cpSync(shop.at('etcd1.pem'), shop.at('ca.pem')),
    'certs/ca.pem contains etcd1, which is not a CA (it lacks CA:TRUE, or keyCertSign in its key usage)',
    /the issuing CA/,
  ],
  [
    shop => renameSync(shop.at('ca.pem'), shop.at('away')),
    'the directory certs has no file for the CA that has issued the server and client certificates',
    /ca\.pem/,
  ],
  [
    shop => shop.make('haproxy-check', { by: 'ca', subject: '/CN=root', extensions: [NO_CA, CLIENT] }),
    'certs/haproxy-check.pem has the common name root, which is the admin user',
    /another name/,
  ],
]

for (const [spoil, what, next] of ROWS)
  test(`refused before any host is contacted: ${what}`, async () => {
    const error = await refused(spoil)
    assert.equal(error?.exit, 2)
    const sentences = error.message.split('\n').map(line => line.trim())
    assert.ok(sentences.includes(what), sentences.join('\n'))
    assert.match(error.details.next ?? error.message, next)
  })
