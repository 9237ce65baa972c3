import { createPublicKey, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'
import { createRequire } from 'node:module'
import type forge from 'node-forge'
import { failed, usage } from '../../../lib/errors/problem.ts'
import { command } from '../../../lib/util/quote.ts'
import type { Ca } from './ca.ts'
import { BACKDATED, type CertificateSpec, certificatesIn, sanValue } from './certificate.ts'
import { algorithmOf, type KeyPair, keyIdentifier, newKey } from './keys.ts'
import { faultsOf } from './validity.ts'

// node-forge is slow to load, so import this file only when a certificate is issued.
// forge encodes the certificate. node:crypto signs it, because forge supports only RSA.

declare module 'node-forge' {
  /** Missing in @types/node-forge. */
  namespace pki {
    type Extension = { name: string; value: string }
    function certificateExtensionsToAsn1(extensions: unknown[]): asn1.Asn1
    function certificateExtensionsFromAsn1(extensions: asn1.Asn1): Extension[]
  }
}

// esbuild would move an import of a package to the start of the bundle.
const { asn1, pki }: typeof forge = createRequire(import.meta.url)('node-forge')
const { Class, Type } = asn1
/** The default, PrintableString, allows only ASCII. The cast works around a wrong type in forge. */
const UTF8 = Type.UTF8 as number as forge.asn1.Class

/** Without a certificate, the result is self-signed. */
type Issuer = { key: KeyObject; certificate?: string }
type SerialAndDates = { serial: Buffer; notBefore: Date; notAfter: Date }

/** A random serial number, and a validity of `days` from `now` that ends at `limit` at the latest. */
export const serialAndDates = (days: number, now: Date, limit?: Date): SerialAndDates => {
  const end = now.getTime() + days * 86_400_000
  const serial = randomBytes(16)
  // Positive and of full length: the first digit is 4 to 7 (RFC 5280 section 4.1.2.2).
  serial[0] = (serial[0]! & 0x3f) | 0x40
  return {
    serial,
    notBefore: new Date(now.getTime() - BACKDATED),
    notAfter: new Date(Math.min(end, limit?.getTime() ?? end)),
  }
}

type Der = forge.asn1.Asn1
const sequence = (...items: Der[]): Der => asn1.create(Class.UNIVERSAL, Type.SEQUENCE, true, items)
const value = (type: forge.asn1.Type, bytes: string): Der => asn1.create(Class.UNIVERSAL, type, false, bytes)
const parts = (der: Der): Der[] => der.value as Der[]
// forge stores bytes in Latin-1 strings.
const encode = (der: Der): Buffer => Buffer.from(asn1.toDer(der).getBytes(), 'latin1')
const decode = (der: Buffer): Der => asn1.fromDer(der.toString('latin1'))

const HASHES: Record<string, [hash: string, oid: string]> = {
  rsa: ['sha256', '1.2.840.113549.1.1.11'],
  'ecdsa-p256': ['sha256', '1.2.840.10045.4.3.2'],
  'ecdsa-p384': ['sha384', '1.2.840.10045.4.3.3'],
  'ec secp521r1': ['sha512', '1.2.840.10045.4.3.4'],
}

const signatureBy = (key: KeyObject): { hash: string; algorithm: Der } => {
  const isRsa = key.asymmetricKeyType === 'rsa'
  const found = HASHES[isRsa ? 'rsa' : algorithmOf(key)]
  if (!found)
    throw usage(`cannot sign with a ${algorithmOf(key)} key`, {
      because: 'certificates are signed with RSA or with ECDSA on P-256, P-384 or P-521',
      next: 'use a CA with such a key',
    })
  const [hash, oid] = found
  const id = value(Type.OID, asn1.oidToDer(oid).getBytes())
  // RSA signatures need a NULL parameter (RFC 4055). ECDSA signatures have no parameter (RFC 5758).
  return { hash, algorithm: isRsa ? sequence(id, value(Type.NULL, '')) : sequence(id) }
}

/** Copies the name and key identifier from a CA certificate, because verifiers compare their bytes. */
const issuerIn = (certificate: string): { name: Der; identifier?: string } => {
  const body = parts(parts(decode(new X509Certificate(certificate).raw))[0]!)
  const extensions = pki.certificateExtensionsFromAsn1(body.at(-1)!)
  const identifier = extensions.find(({ name }) => name === 'subjectKeyIdentifier')
  return { name: body[5]!, identifier: identifier && (asn1.fromDer(identifier.value).value as string) }
}

const extensionsFor = (spec: CertificateSpec, key: KeyObject, issuerIdentifier: string | undefined) => {
  const { isCa, purposes, sans } = spec
  const usages = isCa
    ? { keyCertSign: true, cRLSign: true }
    : { digitalSignature: true, keyEncipherment: key.asymmetricKeyType === 'rsa' }
  const identifier = value(Type.OCTETSTRING, keyIdentifier(key).toString('latin1'))
  const names = sans.map(san =>
    san.startsWith('IP:') ? { type: 7, ip: sanValue(san) } : { type: 2, value: sanValue(san) },
  )
  return [
    {
      name: 'basicConstraints',
      critical: true,
      // A CA cross-signs its successor.
      ...(isCa && { cA: true, pathLenConstraint: 1 }),
    },
    { name: 'keyUsage', critical: true, ...usages },
    ...(purposes.length
      ? [{ name: 'extKeyUsage', ...Object.fromEntries(purposes.map(one => [one, true])) }]
      : []),
    { name: 'subjectKeyIdentifier', value: identifier },
    // Only if the CA has a key identifier (RFC 5280 section 4.2.1.1).
    ...(issuerIdentifier ? [{ name: 'authorityKeyIdentifier', keyIdentifier: issuerIdentifier }] : []),
    ...(names.length ? [{ name: 'subjectAltName', altNames: names }] : []),
  ]
}

/** Years from 2050 on need the other type (RFC 5280 section 4.1.2.5). */
const time = (date: Date): Der =>
  date.getUTCFullYear() < 2050
    ? value(Type.UTCTIME, asn1.dateToUtcTime(date))
    : value(Type.GENERALIZEDTIME, asn1.dateToGeneralizedTime(date))

const VERSION_3 = asn1.create(Class.CONTEXT_SPECIFIC, 0, true, [value(Type.INTEGER, '\x02')])

/** A signed certificate for a public key, as PEM (RFC 5280 section 4.1). */
export const signCertificate = (
  spec: CertificateSpec,
  key: KeyObject,
  issuer: Issuer,
  when: SerialAndDates,
): string => {
  const { organization, commonName } = spec
  const { hash, algorithm } = signatureBy(issuer.key)
  const text = (name: string, value: string) => ({ name, value, valueTagClass: UTF8 })
  const draft = pki.createCertificate()
  draft.setSubject([
    ...(organization ? [text('organizationName', organization)] : []),
    ...(commonName ? [text('commonName', commonName)] : []),
  ])
  const subject = pki.distinguishedNameToAsn1(draft.subject)
  const from = issuer.certificate
    ? issuerIn(issuer.certificate)
    : { name: subject, identifier: keyIdentifier(key).toString('latin1') }
  draft.setExtensions(extensionsFor(spec, key, from.identifier))
  const body = sequence(
    VERSION_3,
    value(Type.INTEGER, when.serial.toString('latin1')),
    algorithm,
    from.name,
    sequence(time(when.notBefore), time(when.notAfter)),
    subject,
    decode(key.export({ type: 'spki', format: 'der' })),
    pki.certificateExtensionsToAsn1(draft.extensions),
  )
  const signature = value(Type.BITSTRING, `\0${sign(hash, encode(body), issuer.key).toString('latin1')}`)
  return new X509Certificate(encode(sequence(body, algorithm, signature))).toString()
}

/** Generates a key and its certificate in memory. @throws Problem exit 1 if the result does not verify */
export const issue = async (spec: CertificateSpec, ca: Ca, now: Date): Promise<KeyPair> => {
  const key = await newKey(spec.algorithm)
  const when = serialAndDates(spec.days, now, ca.facts.notAfter)
  const certificate = signCertificate(spec, createPublicKey(key), ca, when) + ca.chain
  const cas = certificatesIn(ca.certificate)
  const faults = faultsOf(certificatesIn(certificate), { ...spec, cas, key, now })
  if (faults.length)
    throw failed(
      `the new certificate for ${spec.commonName ?? spec.organization} ${faults.map(({ what }) => what).join('; ')}`,
      {
        because: `it was signed with ${ca.files.certificate}`,
        state: 'nothing was installed',
        next: ['inspect the CA:', command`openssl x509 -in ${ca.files.certificate} -noout -text`],
      },
    )
  return { certificate, key }
}
