import type { KeyObject, X509Certificate } from 'node:crypto'
import type { Advice } from '../../../lib/errors/problem.ts'
import { command } from '../../../lib/util/quote.ts'
import {
  BACKDATED,
  type CertificateSpec,
  certificatesIn,
  covers,
  day,
  daysLeft,
  inspectCertificate,
  issuerAmong,
  nameOf,
  PURPOSES,
  type Purpose,
  readableCertificates,
  sanValue,
  YEAR,
} from './certificate.ts'
import { newestVersions } from './chain.ts'
import { algorithmOf } from './keys.ts'

/** A defect of a certificate. */
export type Fault = {
  /** Completes a sentence that starts with the certificate: `expired on 2026-09-01`. */
  what: string
  because: string
  next: Advice
}

type Expectation = {
  /** The trusted CAs. */
  cas: X509Certificate[]
  key?: KeyObject
  purposes: Purpose[]
  sans?: string[]
  now: Date
}

/** All defects of a certificate. The list starts with the certificate, followed by its intermediates. */
export const faultsOf = ([leaf, ...chain]: X509Certificate[], expected: Expectation): Fault[] => {
  const { cas, key, purposes, sans = [], now } = expected
  const next = 'copy it again from its source'
  if (!leaf) return [{ what: 'cannot be read', because: 'it is not a PEM certificate', next }]
  const isOfKey = (one: X509Certificate) => !key || one.checkPrivateKey(key)
  // Further checks would examine the wrong certificate.
  if (!isOfKey(leaf) && chain.some(isOfKey))
    return [
      {
        what: 'has its chain in the wrong order: the certificate of its key is not the first',
        because: 'etcd uses the first certificate, and would not start',
        next: ['put it first, followed by its issuers in order:', command('cat leaf.pem intermediate.pem')],
      },
    ]
  return [
    ...chainFaults(leaf, newestVersions(chain, now), newestVersions(cas.filter(isCa), now), now),
    dateFault(leaf, now),
    ...contentFaults(leaf, chain),
    !isOfKey(leaf) && {
      what: 'does not belong to its private key',
      because: 'etcd does not start if certificate and key do not match',
      next: 'use the key that the certificate was issued for',
    },
    purposeFault(leaf, purposes),
    nameFault(leaf, sans),
  ].filter(fault => !!fault)
}

/** `which` starts the sentence if the certificate is an issuer. */
const dateFault = (certificate: X509Certificate, now: Date, which = ''): Fault | undefined => {
  if (certificate.validFromDate > now)
    return {
      what: `${which}is not valid before ${day(certificate.validFromDate)}`,
      because: 'members and clients refuse it until then',
      next: 'check the clock of this machine (date -u). If the clock is right, reissue the certificate',
    }
  if (certificate.validToDate > now) return
  return {
    what: `${which}expired on ${day(certificate.validToDate)}`,
    because: 'members and clients refuse it',
    next: 'renew it, replace the file, and run this again',
  }
}

const unordered: Fault = {
  what: 'has its chain in the wrong order',
  because: 'TLS needs the certificate first, followed by its issuers in order (RFC 5246, section 7.4.2)',
  next: ['put them in that order:', command('cat leaf.pem intermediate.pem')],
}

const isCa = ({ ca }: X509Certificate): boolean => ca

/** Why a certificate cannot act as a CA at `now`. */
export const caFault = (one: X509Certificate, now: Date): Fault | undefined =>
  one.ca
    ? (dateFault(one, now) ?? curveFault(one))
    : {
        what: `contains ${nameOf(one.subject)}, which is not a CA (it lacks CA:TRUE, or keyCertSign in its key usage)`,
        because: 'members and clients refuse the certificates that it signs',
        next: 'use the certificate of the issuing CA',
      }

/** Follows the chain from a leaf to a trusted CA (RFC 5280 section 6.1). */
const chainFaults = (
  leaf: X509Certificate,
  chain: X509Certificate[],
  trusted: X509Certificate[],
  now: Date,
): (Fault | undefined)[] => {
  const faults: (Fault | undefined)[] = []
  let current = leaf
  for (const next of [...chain, undefined]) {
    const anchor = issuerAmong(current, trusted)
    const issuer = anchor ?? issuerAmong(current, chain.filter(isCa))
    if (!issuer) break
    if (!anchor && issuer !== next && !faults.includes(unordered)) faults.push(unordered)
    faults.push(dateFault(issuer, now, `was issued by ${nameOf(issuer.subject)}, which `))
    if (anchor) return faults
    current = issuer
  }
  return [...faults, untrustedFault(current, trusted)]
}

const untrustedFault = (current: X509Certificate, trusted: X509Certificate[]): Fault => {
  const issuer = nameOf(current.issuer)
  if (issuerAmong(current, [current]))
    return {
      what: 'is self-signed',
      because: 'members and clients trust only the configured CA',
      next: 'get a certificate from that CA',
    }
  if (trusted.some(one => one.subject === current.issuer))
    return {
      what: `names ${issuer} as its issuer, but was signed with another key`,
      because: 'two CAs have the same name',
      next: 'use the certificate of the issuing CA',
    }
  const given = trusted.map(one => nameOf(one.subject)).join(', ')
  return {
    what: `was issued by ${issuer}, not by the configured CA (${given})`,
    because: 'members and clients trust only the configured CA',
    next: `if ${issuer} is an intermediate CA, append its certificate (cat leaf.pem intermediate.pem). Otherwise configure it as the CA`,
  }
}

/** Signature algorithms that Go refuses, as DER (RFC 8017, RFC 5758). node:crypto does not expose the algorithm. */
const BROKEN = {
  '06092a864886f70d010104': 'MD5',
  '06092a864886f70d010105': 'SHA-1',
  '06072a8648ce3d0401': 'SHA-1',
  '06072a8648ce380403': 'SHA-1',
}

/** LibreSSL writes such keys. Node names their curve anyway, so this finds the identifier prime-field (RFC 3279). */
const curveFault = ({ raw }: X509Certificate): Fault | undefined => {
  if (!raw.includes('06072a8648ce3d0101', 0, 'hex')) return
  return {
    what: 'has an EC key with explicit curve parameters',
    because: 'etcd reads only keys that name their curve',
    next: 'reissue it with a new key. With openssl, add -pkeyopt ec_param_enc:named_curve',
  }
}

const STRONG = ['ecdsa-p256', 'ecdsa-p384', 'ec secp521r1', 'ed25519']
const isWeak = (key: KeyObject): boolean =>
  key.asymmetricKeyType === 'rsa'
    ? key.asymmetricKeyDetails!.modulusLength! < 2048
    : !STRONG.includes(algorithmOf(key))

const contentFaults = (leaf: X509Certificate, chain: X509Certificate[]): (Fault | false | undefined)[] => {
  const broken = Object.entries(BROKEN).find(([id]) =>
    [leaf, ...chain].some(({ raw }) => raw.subarray(0, 64).includes(id, 0, 'hex')),
  )
  return [
    leaf.ca && {
      what: 'is a CA (CA:TRUE), not a leaf',
      because: 'its key could sign certificates for any name',
      next: 'reissue it with CA:FALSE',
    },
    isWeak(leaf.publicKey) && {
      what: `has a key that is too weak: ${algorithmOf(leaf.publicKey)}`,
      because: 'the key is insecure, or TLS does not support it',
      next: 'reissue it with RSA 2048 or more, or ECDSA P-256',
    },
    [leaf, ...chain].map(curveFault).find(Boolean),
    broken && {
      what: `is signed with ${broken[1]}`,
      because: 'such signatures can be forged, and etcd refuses them',
      next: 'reissue it with SHA-256',
    },
  ]
}

/** A certificate without an extended key usage is valid for all purposes (RFC 5280 section 4.2.1.12). */
const purposeFault = (leaf: X509Certificate, purposes: Purpose[]): Fault | undefined => {
  const ANY = '2.5.29.37.0'
  const usages: string[] = leaf.keyUsage ?? [ANY]
  const lacking = purposes.filter(purpose => !usages.includes(PURPOSES[purpose]) && !usages.includes(ANY))
  if (!lacking.length) return
  const words = purposes.map(one => `"${one.replace('Auth', ' auth')}"`).join(', ')
  return {
    what: `lacks ${lacking.join(' and ')} in its extended key usage`,
    because: purposes.includes('serverAuth')
      ? 'a member presents it both as a server and as a client'
      : 'members accept only clients with that usage',
    next: `reissue it with ${purposes.join(' and ')} (cfssl: usages ${words}; mkcert: -client)`,
  }
}

const nameFault = (leaf: X509Certificate, sans: string[]): Fault | undefined => {
  const missing = sans.filter(san => !covers(leaf, san))
  if (!missing.length) return
  const all = [...new Set([...sans, ...inspectCertificate(String(leaf))!.sans])]
  return {
    what: `does not cover ${missing.map(sanValue).join(', ')}`,
    because: 'clients and peers verify these names. The common name does not count',
    next: `reissue it with all of these as subject alternative names: ${all.map(sanValue).join(' ')}`,
  }
}

const list = (words: readonly string[]) => words.join(', ') || 'none'

type Dates = { notBefore: Date; notAfter: Date }
const DAY = 86_400_000

/** Renewal starts when a third of the lifetime is left, which leaves time for failed runs. */
export const isDueForRenewal = ({ notBefore, notAfter }: Dates, now: Date): boolean =>
  notAfter.getTime() - now.getTime() < (notAfter.getTime() - notBefore.getTime()) / 3

/** How many days before its expiry a CA is reported: a year, or half of a short life. A new CA needs work on the clients. */
export const daysToReplaceCa = (ca: Dates): number =>
  Math.min(YEAR, Math.floor(daysLeft(ca, ca.notBefore) / 2))

/** `days` is the lifetime of a new certificate. */
const whyRenew = (certificate: Dates, days: number, ca: Dates, now: Date): string | undefined => {
  const { notBefore, notAfter } = certificate
  // A new certificate would expire with the CA too, so only a new CA helps.
  if (notAfter >= ca.notAfter && now.getTime() + days * DAY >= ca.notAfter.getTime()) return
  if (!Number.isFinite(days)) return 'it expires before its CA, and pki.leafDays is not set'
  if (isDueForRenewal(certificate, now))
    return `less than a third of its lifetime is left (${daysLeft(certificate, now)} days)`
  // Otherwise a shorter lifetime would apply only after years.
  if (isDueForRenewal({ notBefore, notAfter: new Date(notBefore.getTime() + BACKDATED + days * DAY) }, now))
    return `it is older than two thirds of ${days} days`
}

/** Why an issued certificate must be reissued, such as `it expired on …`. Undefined if it can stay. */
export const whyReissue = (
  spec: CertificateSpec,
  installed: string | undefined,
  ca: string,
  now: Date,
): string | undefined => {
  if (!installed?.trim()) return 'there is none yet'
  const [fault] = faultsOf(readableCertificates(installed), { ...spec, cas: certificatesIn(ca), now })
  if (fault) return `it ${fault.what}`
  const facts = inspectCertificate(installed)!
  const other = [
    ['common name', facts.commonName, spec.commonName],
    ['organization', facts.organization, spec.organization],
    ['extended key usage', list(facts.purposes), list(spec.purposes)],
    ['key', facts.algorithm, spec.algorithm],
  ].find(([, found, wanted]) => (found ?? '') !== (wanted ?? ''))
  if (other) return `its ${other[0]} is ${other[1] ?? 'empty'}, not ${other[2] ?? 'empty'}`
  const sans: string[] = spec.sans
  const superfluous = facts.sans.filter(san => !sans.includes(san))
  if (superfluous.length) return `it still covers ${list(superfluous)}`
  return whyRenew(facts, spec.days, inspectCertificate(ca)!, now)
}
