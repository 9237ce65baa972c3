import { chmodSync, copyFileSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ensureCa } from '../../../lib/pki/ca-lifecycle.ts'
import { withLines } from '../../unit/inventory/helper.ts'
import { cluster } from '../../unit/pki/fixtures.ts'
import { type CertificateFolder, certificateFolder, providedCertificates } from '../../unit/pki/openssl.ts'
import { type Entry, local, type Verdict } from './entry.ts'

const OWN = withLines(
  'pki:',
  '  clientCa: { certificate: certs/client.pem, key: certs/client-key.pem }',
  '  peerCa: { certificate: certs/peer.pem, key: certs/peer-key.pem }',
  '  passphraseFile: certs/passphrases',
)

/** An inventory with two CAs of one's own, and what is wrong with them. */
const own = (
  id: string,
  title: string,
  verdict: Verdict,
  damage: (certs: CertificateFolder) => void,
  ...says: string[]
): Entry =>
  local(
    id,
    title,
    verdict,
    {
      inventory: OWN,
      book: '05-pki',
      arrange: folder => {
        const certs = certificateFolder(folder)
        for (const name of ['client', 'peer']) certs.ca(name, { days: 3000 })
        certs.write('passphrases', 'not this one\n')
        chmodSync(certs.at('passphrases'), 0o600)
        damage(certs)
      },
    },
    ...says,
  )

/** Certificates made elsewhere for the cluster of the inventory, and what is wrong with them. */
const provided = (
  id: string,
  title: string,
  damage: (certs: CertificateFolder) => void,
  ...says: string[]
): Entry =>
  local(
    id,
    title,
    'refuse',
    {
      inventory: withLines('pki: { from: certs }'),
      book: '05-pki',
      arrange: folder => {
        damage(providedCertificates(folder).certs)
      },
    },
    ...says,
  )

const lock = (certs: CertificateFolder) => certs.lock('client-key.pem', 'right')

/** Certificates and authorities: 85 to 94, but for what takes a cluster. */
export const authorities: Entry[] = [
  own(
    '85',
    'The key of a CA is not on this machine',
    'refuse',
    certs => rmSync(certs.at('peer-key.pem')),
    'certs/peer-key.pem is missing',
    'the inventory names it under pki',
  ),
  local(
    '85b',
    'The key of a CA that was made on another machine',
    'refuse',
    {
      inventory: withLines(),
      book: '05-pki',
      arrange: folder => {
        const certs = certificateFolder(folder)
        certs.ca('client')
        mkdirSync(join(folder, 'pki', 'demo'), { recursive: true })
        copyFileSync(certs.at('client.pem'), join(folder, 'pki', 'demo', 'client-ca.crt'))
      },
    },
    'pki/demo/client-ca.key is missing',
    'copy it from a backup, or from the machine that set up this cluster. Do not create a new CA',
  ),
  own(
    '86',
    'The key of a CA belongs to another',
    'refuse',
    certs => copyFileSync(certs.at('client-key.pem'), certs.at('peer-key.pem')),
    'certs/peer.pem does not belong to the key',
    'use the certificate and the key of the same CA',
  ),
  own(
    '87',
    'A wrong passphrase',
    'refuse',
    lock,
    'certs/client-key.pem is locked, and the passphrase is wrong',
    'try the passphrase: openssl pkey -in',
  ),
  own(
    '87b',
    'A locked key that is damaged',
    'refuse',
    certs => {
      lock(certs)
      certs.write('client-key.pem', certs.read('client-key.pem').split('\n').toSpliced(2, 1).join('\n'))
    },
    'certs/client-key.pem is damaged',
    'no passphrase opens it any more',
  ),
  own(
    '87c',
    'A key that is none',
    'refuse',
    certs => certs.write('client-key.pem', 'nothing\n'),
    'certs/client-key.pem contains no readable private key',
  ),
  own(
    '87d',
    'A file of passphrases that others can read',
    'refuse',
    certs => {
      lock(certs)
      chmodSync(certs.at('passphrases'), 0o644)
    },
    'certs/passphrases can be read by others (mode 0644)',
    'chmod 600',
  ),
  local(
    '88',
    'A CA that has ended',
    'refuse',
    {
      inventory: withLines(),
      book: '05-pki',
      arrange: async folder => {
        const longAgo = new Date('2010-01-01T00:00:00Z')
        for (const kind of ['client', 'peer'] as const) await ensureCa(cluster(folder), kind, longAgo)
      },
    },
    'pki/demo/client-ca.crt expired on 2019-12-',
    'zx runbooks/12-rotate-certificates.ts',
  ),
  own(
    '89',
    'A CA that is none',
    'refuse',
    certs => certs.ca('peer', { isCa: false }),
    'certs/peer.pem contains peer, which is not a CA (it lacks CA:TRUE',
  ),
  own(
    '89b',
    'A CA that may not sign certificates',
    'refuse',
    certs => certs.ca('peer', { keyUsage: 'digitalSignature' }),
    'or keyCertSign in its key usage)',
  ),
  provided(
    '91',
    'A certificate that lacks an address of its member',
    certs => certs.member('etcd2', { sans: ['etcd2', '10.0.0.99'] }),
    'certs/etcd2.pem does not cover',
    '10.0.0.12',
  ),
  provided(
    '92',
    'A certificate that is a CA itself',
    certs => certs.member('etcd2', { isCa: true }),
    'certs/etcd2.pem',
  ),
  provided(
    '92b',
    'A certificate for clients alone on a member',
    certs => certs.member('etcd2', { purposes: 'clientAuth' }),
    'certs/etcd2.pem',
  ),
  own(
    '94',
    'The key of a CA can be read by others',
    'refuse',
    certs => chmodSync(certs.at('client-key.pem'), 0o640),
    'certs/client-key.pem can be read by others (mode 0640)',
    'chmod 600',
  ),
]
