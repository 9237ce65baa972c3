import type { KeyObject, X509Certificate } from 'node:crypto'
import { resolve } from 'node:path'
import { type Advice, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { requirePrivate, unreadable } from '../../../lib/resources/local-files.ts'
import type { Store } from '../../../lib/store/store.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { Secret } from '../../../lib/util/secret.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { type CertificateFacts, certificatesIn, inspectCertificate, pemOf } from './certificate.ts'
import { withoutOldIntermediates } from './chain.ts'
import { type KeyFile, keyIn } from './keys.ts'
import { storeOf } from './store.ts'
import { caFault } from './validity.ts'

/** Clients and peers have separate CAs, so a client cannot impersonate a member. */
export type CaKind = 'client' | 'peer'
export const CA_KINDS: CaKind[] = ['client', 'peer']

/** The paths of a CA on the operator's machine. `given` files are named in the inventory, and are never written. */
type CaPaths = { certificate: string; key: string; given: boolean; store: Store }

export type Ca = {
  /** The signing certificate as PEM. Its file may contain more CAs, such as a root. */
  certificate: string
  key: KeyObject
  /** PEM to append to each issued certificate: this CA, cross-signed by the previous CA. Often empty. */
  chain: string
  facts: CertificateFacts
  files: CaPaths
}

/** Whether these certificates come from `pki.from`, because there is no CA key to issue them with. */
export const hasProvidedCertificates = ({ pki }: ClusterSpec, kind: CaKind): boolean =>
  pki.from !== undefined && pki[`${kind}Ca`]?.key === undefined

/** The files that the inventory names, or else the files in the PKI directory. */
export const caPaths = (cluster: ClusterSpec, kind: CaKind): CaPaths => {
  const given = cluster.pki[`${kind}Ca`]
  const at = (path: string) => resolve(cluster.inventory.directory, path)
  const store = storeOf(cluster)
  if (given?.key) return { certificate: at(given.certificate), key: at(given.key), given: true, store }
  const stem = `${cluster.pki.directory}/${kind}-ca`
  return { certificate: `${stem}.crt`, key: `${stem}.key`, given: false, store }
}

/** Whether a CA exists. A key without a certificate does not count, because no host can trust it yet. */
export const caExists = ({ given, certificate, store }: CaPaths): boolean =>
  given || store.exists(certificate)

/** Whether the CA is managed outside these runbooks. */
export const isExternalCa = (cluster: ClusterSpec, kind: CaKind): boolean =>
  hasProvidedCertificates(cluster, kind) || caPaths(cluster, kind).given

/** Whether these runbooks created the CA, and so can replace it. */
export const isManagedCa = (cluster: ClusterSpec, kind: CaKind): boolean =>
  !isExternalCa(cluster, kind) && caExists(caPaths(cluster, kind))

const read = ({ given, store }: CaPaths, path: string): string => {
  try {
    return String(store.read(path))
  } catch (error) {
    throw unreadable(error, path, {
      because: given ? 'the inventory names it under pki' : 'it is a part of the CA of this cluster',
      next: given
        ? 'correct the path in the inventory'
        : 'copy it from a backup, or from the machine that set up this cluster. If no copy exists, see docs/certificates.md, “Replace lost CA keys”',
    })
  }
}

/** Reads a CA key, which may be locked. @throws Problem exit 2 if other users can read it */
export const readCaKey = (files: CaPaths): KeyFile => {
  const { key, store } = files
  const text = new Secret(read(files, key))
  requirePrivate(key, 'this key can sign certificates that etcd trusts', store.stat(key))
  return { path: key, shown: key, text }
}

/** The file may also contain the key, which must not reach any host. */
const readCertificates = (files: CaPaths): X509Certificate[] => {
  const text = read(files, files.certificate)
  const found = attempt(() => certificatesIn(text))
  if (found?.length) return found
  throw usage(`${files.certificate} contains no readable certificate`, {
    because: 'PEM is needed. The file is damaged, or is DER, PKCS#12 or UTF-16',
    next: command`openssl x509 -in ${files.certificate} -noout -text`,
  })
}

/** All certificates in the CA file, as PEM. Empty if the CA does not exist yet. */
export const trustBundle = (files: CaPaths): string => (caExists(files) ? pemOf(readCertificates(files)) : '')

/** The CA's certificate, cross-signed by the previous CA. */
export const crossSignedPath = ({ certificate }: CaPaths): string => certificate.replace(/crt$/, 'cross.crt')

/** Loads a CA. @throws Problem exit 2 if it cannot sign at `now` */
export const loadCa = (files: CaPaths, now: Date): Ca => {
  const invalid = (what: string, next: Advice) => usage(`${files.certificate} ${what}`, { next })
  const certificates = withoutOldIntermediates(readCertificates(files), now)
  const key = keyIn(readCaKey(files))
  const own = certificates.find(one => one.checkPrivateKey(key))
  const facts = inspectCertificate(String(own))
  if (!own || !facts)
    throw invalid(`does not belong to the key ${files.key}`, 'use the certificate and the key of the same CA')
  const fault = caFault(own, now)
  if (fault) {
    const canRotate = !files.given && facts.notAfter <= now
    throw invalid(fault.what, canRotate ? runbookCommand('12-rotate-certificates') : fault.next)
  }
  const crossed = certificatesIn(files.store.textOf(crossSignedPath(files)) ?? '')
  const chain = pemOf(crossed.filter(one => one.checkPrivateKey(key) && one.validToDate > now))
  return { certificate: facts.pem, key, chain, facts, files }
}

/** Whether the signing CA has expired. Always false for an external CA. */
export const isCaExpired = (cluster: ClusterSpec, kind: CaKind, now: Date): boolean => {
  if (!isManagedCa(cluster, kind)) return false
  const files = caPaths(cluster, kind)
  const key = keyIn(readCaKey(files))
  const own = readCertificates(files).find(one => one.checkPrivateKey(key))
  return own !== undefined && own.validToDate <= now
}
