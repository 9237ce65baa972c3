import { createHash, X509Certificate } from 'node:crypto'
import { attempt } from '../util/functions.ts'

/** A certificate or a CRL (RFC 7468). In a file that is cut off, the block has no END line. */
const BLOCK =
  /-----BEGIN ((?:TRUSTED )?CERTIFICATE|X509 CRL)-----((?:\r?\n[ \t]*[A-Za-z0-9+/=]+$)+)(?:\s*-----END \1-----)?/gm

const describeBlock = (_: string, label: string, base64: string): string => {
  const der = Buffer.from(base64, 'base64')
  // The start of the fingerprint, because two CAs can have the same subject and expire on the same day.
  const fingerprint = createHash('sha256').update(der).digest('hex').slice(0, 8)
  if (label === 'X509 CRL') return `revocation list (${fingerprint})`
  const description = attempt(() => {
    const { subject = 'no subject', validToDate } = new X509Certificate(der)
    return `${subject.replaceAll('\n', ', ')}, expires ${validToDate.toISOString().slice(0, 10)}`
  })
  return `${description ?? 'corrupt certificate'} (${fingerprint})`
}

/** Replaces each certificate and CRL with one line: `CN=demo peer CA, expires 2036-01-31 (5f3a09c1)`. */
export const withoutPem = (text: string): string => text.replace(BLOCK, describeBlock)
