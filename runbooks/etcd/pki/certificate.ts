import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { usage } from '../../../lib/errors/problem.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import type { KeyAlgorithm } from '../inventory/cluster.ts'
import { normalizeAddress } from '../inventory/formats.ts'
import { algorithmOf } from './keys.ts'

/** The object identifiers of the extended key usages for TLS (RFC 5280 section 4.2.1.12). */
export const PURPOSES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' }
export type Purpose = keyof typeof PURPOSES

/** A normalized subject alternative name. */
export type San = `DNS:${string}` | `IP:${string}`

/** The content of a certificate, without its key, serial number, dates and issuer. */
export type CertificateSpec = {
  commonName?: string
  organization?: string
  /** Sorted, without duplicates. */
  sans: San[]
  /** Empty for a CA. */
  purposes: Purpose[]
  /** The lifetime. A certificate never outlives its CA, so Infinity means as long as the CA. */
  days: number
  algorithm: KeyAlgorithm
  isCa?: boolean
}

/** The certificate blocks of a PEM text, in order. Other text is ignored. */
export const splitPem = (pem: string): string[] =>
  pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []

// Parsing takes a millisecond, and a run reads the same certificates many times.
const parsed = memoize(block => new X509Certificate(block))

/** Parses all certificates of a PEM text. @throws Error if one is corrupt */
export const certificatesIn = (pem: string): X509Certificate[] => splitPem(pem).map(parsed)

export const pemOf = (certificates: X509Certificate[]): string => certificates.map(String).join('')

/** Node prints one attribute of a name on each line, with backslash escapes. */
const partOf = (distinguished: string, key: 'CN' | 'O' | 'OU'): string | undefined =>
  new RegExp(`^${key}=(.+)$`, 'm').exec(distinguished)?.[1]?.replace(/\\(.)/g, '$1')

/** The fields of the first certificate in a PEM text. Undefined if it is missing or corrupt. */
export const inspectCertificate = memoize(pem =>
  attempt(() => {
    const [certificate] = certificatesIn(pem)
    if (!certificate) return undefined
    const usages: string[] = certificate.keyUsage ?? []
    return {
      commonName: partOf(certificate.subject, 'CN'),
      organization: partOf(certificate.subject, 'O'),
      /** In hexadecimal, as openssl prints it. */
      serial: certificate.serialNumber,
      notBefore: certificate.validFromDate,
      notAfter: certificate.validToDate,
      sans: parseSans(certificate.subjectAltName),
      purposes: (Object.keys(PURPOSES) as Purpose[]).filter(purpose => usages.includes(PURPOSES[purpose])),
      isCa: certificate.ca,
      algorithm: algorithmOf(certificate.publicKey),
      pem: certificate.toString(),
    }
  }),
)

/** Like `certificatesIn`, but skips corrupt certificates. */
export const readableCertificates = (pem: string): X509Certificate[] =>
  splitPem(pem).flatMap(block => (inspectCertificate(block) ? parsed(block) : []))

export type CertificateFacts = NonNullable<ReturnType<typeof inspectCertificate>>

/** `2026-09-01` */
export const day = (date: Date): string => date.toISOString().slice(0, 10)

/** The form of the serial numbers that `serialAndDates` makes. */
export const ISSUED_SERIAL = /^[4-7][\dA-F]{31}$/

/** Days. */
export const YEAR = 365

/** Milliseconds. Certificates are backdated, because the clock of a host may be behind. */
export const BACKDATED = 5 * 60_000

/** Whether these runbooks issued a certificate before `moment`. Certificates record whole seconds. */
export const isIssuedBefore = ({ notBefore }: { notBefore: Date }, moment: Date): boolean =>
  notBefore.getTime() < Math.floor((moment.getTime() - BACKDATED) / 1000) * 1000

/** Whole days until a certificate expires. Negative afterwards. */
export const daysLeft = ({ notAfter }: { notAfter: Date }, now: Date): number =>
  Math.floor((notAfter.getTime() - now.getTime()) / 86_400_000)

/** A short name for a subject or issuer. */
export const nameOf = (all = ''): string =>
  partOf(all, 'CN') ?? partOf(all, 'O') ?? partOf(all, 'OU') ?? 'an unnamed CA'

/** The short name of the first certificate in a PEM text. */
export const nameIn = (pem: string): string => nameOf(readableCertificates(pem)[0]?.subject)

/** For keys of different types, `equals` leaves an error in OpenSSL. The next read of a private key would then fail. */
export const hasSameKey = ({ publicKey: a }: X509Certificate, { publicKey: b }: X509Certificate): boolean =>
  a.asymmetricKeyType === b.asymmetricKeyType && a.equals(b)

// A run asks this several times for each client, and `parsed` returns the same objects.
const signatures = new WeakMap<X509Certificate, WeakMap<X509Certificate, boolean | undefined>>()
const isSignedBy = (certificate: X509Certificate, ca: X509Certificate) =>
  signatures
    .getOrInsertComputed(certificate, () => new WeakMap())
    .getOrInsertComputed(ca, () =>
      attempt(() => certificate.checkIssued(ca) && certificate.verify(ca.publicKey)),
    )

/** The CA that signed a certificate. Dates are not checked. */
export const issuerAmong = (
  certificate: X509Certificate,
  cas: X509Certificate[],
): X509Certificate | undefined => cas.find(ca => isSignedBy(certificate, ca))

/** `10.0.0.11` of `IP:10.0.0.11` */
export const sanValue = (san: string): string => san.slice(san.indexOf(':') + 1)

/** Whether a certificate is valid for a name. As in Go, the common name does not count. */
export const covers = (leaf: X509Certificate, san: string): boolean => {
  const name = sanValue(san)
  return (
    (san.startsWith('IP:') ? leaf.checkIP(name) : leaf.checkHost(name, { subject: 'never' })) !== undefined
  )
}

/** An address or host name as a subject alternative name. @throws Problem exit 2 if it is invalid */
export const san = (name: string): San => {
  if (isIP(name)) return `IP:${normalizeAddress(name)}`
  if (/^[\x21-\x7e]+$/.test(name) && !/[,:"\\/]/.test(name)) return `DNS:${normalizeAddress(name)}`
  throw usage(`${JSON.stringify(name)} is not a valid name in a certificate`, {
    because: 'a certificate carries IP addresses and DNS names in plain ASCII',
    next: 'correct it in the inventory',
  })
}

/** Sorted subject alternative names, without duplicates and empty names. */
export const sansOf = (names: (string | undefined)[]): San[] =>
  [...new Set(names.flatMap(name => (name ? san(name) : [])))].sort()

/** Parses Node's format: `DNS:a, IP Address:0:0:0:0:0:0:0:1`. */
const parseSans = (text = ''): string[] =>
  [...text.matchAll(/(DNS|IP Address):([^,]+)/g)]
    .map(([, kind, name = '']) => `${kind === 'DNS' ? kind : 'IP'}:${normalizeAddress(name)}`)
    .sort()
