import { chmodSync, rmSync } from 'node:fs'
import { withLines } from '../../simulation/inventory.ts'
import {
  type CertificateFolder,
  certificateFolder,
  providedCertificates,
} from '../../simulation/pki/openssl.ts'
import { type Entry, local, type Verdict } from './entry.ts'

const OWN = withLines(
  'pki:',
  '  clientCa: { certificate: certs/client.pem, key: certs/client-key.pem }',
  '  peerCa: { certificate: certs/peer.pem, key: certs/peer-key.pem }',
  '  passphraseFile: certs/passphrases',
)

/** An inventory with two external CAs, and a fault in them. */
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

/** External certificates with a fault. */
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

/** Wrong CA keys and certificates. test/unit/runbooks/etcd/pki tests more of them. */
export const authorities: Entry[] = [
  own(
    '85',
    'The key of a CA is not on this machine',
    'refuse',
    certs => rmSync(certs.at('peer-key.pem')),
    'certs/peer-key.pem is missing',
    'the inventory names it under pki',
  ),
  own(
    '87',
    'A wrong passphrase',
    'refuse',
    lock,
    'certs/client-key.pem is locked, and the passphrase is wrong',
    'try the passphrase:',
    'openssl pkey -in',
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
  provided(
    '92b',
    'A client-only certificate on a member',
    certs => certs.member('etcd2', { purposes: 'clientAuth' }),
    'certs/etcd2.pem',
  ),
]
