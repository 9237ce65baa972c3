import type { X509Certificate } from 'node:crypto'
import { hasSameKey, issuerAmong, nameOf, readableCertificates } from './certificate.ts'

const endOf = ({ validToDate }: X509Certificate) => validToDate.getTime()

const isSameCa = (a: X509Certificate, b: X509Certificate) =>
  a === b || (a.ca && b.ca && a.subject === b.subject && a.issuer === b.issuer && hasSameKey(a, b))

/** Replaces each CA with its renewed version, if the list has one that is already valid. Go and OpenSSL use that version. */
export const newestVersions = (certificates: X509Certificate[], now: Date): X509Certificate[] => {
  const started = certificates.filter(one => one.validFromDate <= now)
  const newestFirst = started.toSorted((a, b) => endOf(b) - endOf(a))
  return [...new Set(certificates.map(one => newestFirst.find(other => isSameCa(one, other)) ?? one))]
}

/** The CAs of a file, without the intermediates that it has in a renewed version. An expired root stays, so a run refuses it. */
export const withoutOldIntermediates = (cas: X509Certificate[], now: Date): X509Certificate[] => {
  const newest = newestVersions(cas, now)
  return cas.filter(one => newest.includes(one) || issuerAmong(one, [one]))
}

/**
 * The first certificate of `pem`, and its issuers as far as they are known (RFC 5280 section 3.2).
 * As in OpenSSL, the trusted `cas` come before the certificates that are appended to `pem`.
 */
export const certificationPath = (pem: string, cas: string, now: Date): X509Certificate[] => {
  const [leaf, ...appended] = readableCertificates(pem)
  const issuers = [...newestVersions(readableCertificates(cas), now), ...newestVersions(appended, now)]
  const path: X509Certificate[] = []
  for (let one = leaf; one && !path.includes(one); one = issuerAmong(one, issuers)) path.push(one)
  return path
}

/** The root of a certificate whose chain has an intermediate CA. `isTrusted`: `cas` has that root. */
export const rootAboveIntermediate = (pem: string, cas: string) => {
  const intermediate = certificationPath(pem, cas, new Date()).findLast(
    one => one.ca && !issuerAmong(one, [one]),
  )
  if (!intermediate) return undefined
  return {
    name: nameOf(intermediate.issuer),
    isTrusted: Boolean(issuerAmong(intermediate, readableCertificates(cas))),
  }
}

/** The issuer that expires first, unless the certificate expires before it. A new certificate would not work longer. */
export const endingIssuer = (pem: string, cas: string, now: Date) => {
  const [leaf, ...issuers] = certificationPath(pem, cas, now)
  const [first] = issuers.toSorted((a, b) => endOf(a) - endOf(b))
  if (!first || endOf(first) > endOf(leaf!)) return undefined
  return { name: nameOf(first.subject), notAfter: first.validToDate }
}

/** The `endingIssuer`, if it expires before the certificate. The certificate stops working at that time. */
export const limitingIssuer = (pem: string, cas: string, now: Date) => {
  const issuer = endingIssuer(pem, cas, now)
  return issuer && issuer.notAfter.getTime() < endOf(readableCertificates(pem)[0]!) ? issuer : undefined
}

/** The advice for an external CA that expires. A new certificate from the same issuer would not help. */
export const RENEW_ISSUER =
  'renew or replace the CA: see “When an issuer expires” in docs/own-certificates.md'
