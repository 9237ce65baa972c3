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

/** The serial numbers of the whole entries, in upper-case hexadecimal. It also finds them in a damaged CRL. */
export const serialsIn = (list: Buffer): string[] => {
  const serials = []
  // An entry is a sequence that starts with an integer and a time.
  for (let at = list.indexOf(TYPE.sequence); at >= 0; at = list.indexOf(TYPE.sequence, at + 1)) {
    const [type, length] = list.subarray(at + 2)
    if (type !== TYPE.integer || !length) continue
    const end = at + 4 + length
    if (list[end] === TYPE.time && list[end + 1] === CRL_DATE.length)
      serials.push(
        list
          .toString('hex', at + 4, end)
          .toUpperCase()
          .replace(/^00(?=.)/, ''),
      )
  }
  return serials
}

/** Like `serialsIn`. @throws Error if the CRL is damaged */
export const decodeCrl = (list: Buffer): string[] => {
  const serials = serialsIn(list)
  // In a CRL of another tool, only the outer length is checked.
  const content = list.subarray(2 + Math.max(0, (list[1] ?? 0) - 0x80))
  const expected = list.includes(CRL_DATE) ? encodeCrl(serials) : value(TYPE.sequence, content)
  if (!expected.equals(list)) throw new Error('the CRL is damaged')
  return serials
}
