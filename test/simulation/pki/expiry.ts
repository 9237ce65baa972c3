import { sign, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import forge from 'node-forge'

const { asn1 } = forge
const YEAR = 365 * 86_400_000
const partsOf = ({ value }: forge.asn1.Asn1) => value as forge.asn1.Asn1[]
const derOf = (part: forge.asn1.Asn1) => Buffer.from(asn1.toDer(part).getBytes(), 'binary')

/** The certificate with the same key and serial number, but valid for the year before `end` (RFC 5280 section 4.1). */
export const expiringAt = (pem: string, caKeyFile: string, end: Date): string => {
  const certificate = asn1.fromDer(new X509Certificate(pem).raw.toString('binary'))
  const body = partsOf(certificate)[0]!
  const [notBefore, notAfter] = partsOf(partsOf(body)[4]!)
  notBefore!.value = asn1.dateToUtcTime(new Date(end.getTime() - YEAR))
  notAfter!.value = asn1.dateToUtcTime(end)
  const signature = sign('sha256', derOf(body), readFileSync(caKeyFile)).toString('binary')
  partsOf(certificate)[2] = asn1.create(asn1.Class.UNIVERSAL, asn1.Type.BITSTRING, false, `\0${signature}`)
  return String(new X509Certificate(derOf(certificate)))
}
