// etcd compares only the serial numbers of a CRL, and ignores its issuer, dates and signature (checkCRL in etcd's
// pkg/transport). So writing a CRL needs no CA key, and the same serial numbers always give the same bytes.

const TYPE = { integer: 0x02, bits: 0x03, sequence: 0x30, time: 0x17 }

/** Encodes a DER value: type, length, content. */
const value = (type: number, ...parts: Buffer[]): Buffer => {
  const body = Buffer.concat(parts)
  const digits = body.length.toString(16)
  const length = Buffer.from(digits.padStart(digits.length + (digits.length % 2), '0'), 'hex')
  const head = body.length < 128 ? length : Buffer.concat([Buffer.from([0x80 + length.length]), length])
  return Buffer.concat([Buffer.from([type]), head, body])
}

/** Decodes consecutive DER values. */
const valuesIn = (der: Buffer): { type: number; body: Buffer }[] => {
  const found = []
  for (let at = 0; at < der.length; ) {
    const lengthBytes = Math.max(0, der[at + 1]! - 0x80)
    const from = at + 2 + lengthBytes
    const to = from + (lengthBytes ? der.readUIntBE(at + 2, lengthBytes) : der[at + 1]!)
    found.push({ type: der[at]!, body: der.subarray(from, to) })
    at = to
  }
  return found
}

/** A CRL cannot have a comment, so this date identifies a managed CRL. */
export const CRL_DATE = '260101000000Z'
const FIXED_DATE = value(TYPE.time, Buffer.from(CRL_DATE))
const ECDSA_WITH_SHA256 = Buffer.from('300a06082a8648ce3d040302', 'hex')

/** Encodes hexadecimal serial numbers as a version 2 CRL in DER, which every etcd reads (RFC 5280 section 5.1). */
export const encodeCrl = (serials: string[]): Buffer => {
  // DER allows a leading zero only before a first bit of 1. With any other, etcd refuses the list and every client.
  const number = (serial: string) =>
    value(TYPE.integer, Buffer.from(serial.replace(/^(00)+(?=.)/, '').replace(/^(?=[89A-F])/, '00'), 'hex'))
  const entries = serials.map(serial => value(TYPE.sequence, number(serial), FIXED_DATE))
  const issuer = value(TYPE.sequence)
  const content = value(
    TYPE.sequence,
    ...[number('01'), ECDSA_WITH_SHA256, issuer, FIXED_DATE],
    ...(entries.length ? [value(TYPE.sequence, ...entries)] : []),
  )
  return value(TYPE.sequence, content, ECDSA_WITH_SHA256, value(TYPE.bits, Buffer.from([0])))
}

/** The serial numbers in a CRL, in upper-case hexadecimal. @throws Error if it is not a CRL */
export const decodeCrl = (list: Buffer): string[] => {
  const [content] = valuesIn(valuesIn(list)[0]!.body)
  // The entries follow the version, the signature algorithm and the issuer.
  const entries = valuesIn(content!.body)
    .slice(3)
    .find(({ type }) => type === TYPE.sequence)
  return valuesIn(entries?.body ?? Buffer.alloc(0)).map(({ body }) =>
    valuesIn(body)[0]!
      .body.toString('hex')
      .toUpperCase()
      .replace(/^00(?=.)/, ''),
  )
}
