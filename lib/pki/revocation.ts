import { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Resource, Rule } from '../hosts/actions.ts'
import { file } from '../hosts/files.ts'
import { attempt, type Host, type LiveCluster, remembered } from '../hosts/host.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { balancerSsl, pair, revokedFile } from '../inventory/paths.ts'
import { refused } from '../show/problem.ts'
import { certificatesIn, inspectCertificate, issuerAmong } from './certificate.ts'

// Members refuse clients whose certificates are on their list, whoever has signed it: etcd compares serial numbers alone
// (checkCRL in its pkg/transport). So the list is a function of these, and nobody needs a key to make it.

/** Below the folder of the authorities: what an operator puts there lets nobody in any more. */
export const REVOKED = 'revoked'

// PEM or DER.
const certificateIn = remembered(file =>
  attempt(() => inspectCertificate(String(new X509Certificate(Buffer.from(file, 'latin1'))))),
)

const filesBelow = (folder: string): string[] =>
  existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: 'utf8' }) : []

/** The clients' certificates that lie in folders of their own beside the authorities, or in `only` one; `path` is from there. */
export const handedOut = ({ pki }: Pick<Cluster, 'pki'>, only = '') =>
  filesBelow(join(pki.directory, only))
    .map(path => join(only, path))
    // Whatever is put among the revoked ones is meant, however it is called.
    .filter(path => /^revoked\/.*(?<!\.key)$|\/.*\.(crt|cer|pem)$/.test(path))
    .sort()
    .flatMap(path => {
      const facts = certificateIn(attempt(() => readFileSync(join(pki.directory, path), 'latin1')) ?? '')
      return facts && !facts.isAuthority
        ? [{ path, isRevoked: path.startsWith(`${REVOKED}/`), ...facts }]
        : []
    })

/** Serial numbers of what the operator has revoked. */
export const revokedHere = (cluster: Pick<Cluster, 'pki'>): string[] =>
  handedOut(cluster, REVOKED).map(({ serial }) => serial)

/** What a host itself shows to members can be revoked once it has another one. */
export const needsRevoked: Rule = host => {
  const shown = [
    pair('client').certificate,
    pair('server').certificate,
    pair('peer').certificate,
    `${balancerSsl.pairDirectory}/tls.crt`,
  ].map(path => inspectCertificate(host.text(path) ?? '')?.serial)
  const found = handedOut(host.cluster, REVOKED).find(({ serial }) => shown.includes(serial))
  return (
    found &&
    refused(`${host.name} itself still shows the certificate ${found.path}`, {
      because: 'etcd would shut out these runbooks, members, backups or load balancers with it',
      state: 'members still let it in',
      next: 'zx runbooks/12-rotate-certificates.ts gives it another one, or 05-pki where pki.from has one; then run this again',
    })
  )
}

/** Those of them that still let somebody in, and that one of these authorities has issued. */
export const working = (cluster: Pick<Cluster, 'pki'>, authorities: X509Certificate[]) =>
  handedOut(cluster).filter(
    ({ isRevoked, notAfter, pem }) =>
      !isRevoked && notAfter > new Date() && issuerAmong(certificatesIn(pem)[0]!, authorities),
  )

const TYPE = { integer: 0x02, bits: 0x03, sequence: 0x30, time: 0x17 }

/** A value in DER: its type, its length, and what is in it. */
const value = (type: number, ...parts: Buffer[]): Buffer => {
  const body = Buffer.concat(parts)
  const digits = body.length.toString(16)
  const length = Buffer.from(digits.padStart(digits.length + (digits.length % 2), '0'), 'hex')
  const head = body.length < 128 ? length : Buffer.concat([Buffer.from([0x80 + length.length]), length])
  return Buffer.concat([Buffer.from([type]), head, body])
}

/** The values that stand one behind the other in DER. */
const valuesIn = (der: Buffer): { type: number; body: Buffer }[] => {
  const found = []
  for (let at = 0; at < der.length; ) {
    const wide = Math.max(0, der[at + 1]! - 0x80)
    const from = at + 2 + wide
    const to = from + (wide ? der.readUIntBE(at + 2, wide) : der[at + 1]!)
    found.push({ type: der[at]!, body: der.subarray(from, to) })
    at = to
  }
  return found
}

const SOME_DAY = value(TYPE.time, Buffer.from('260101000000Z'))
const ECDSA_WITH_SHA256 = Buffer.from('300a06082a8648ce3d040302', 'hex')

/** A list of certificates by their serial numbers in hexadecimal (RFC 5280 section 5.1), as every etcd reads it: DER, version 2. */
export const listOf = (serials: string[]): Buffer => {
  // A first bit of 1 would make the number negative.
  const number = (serial: string) =>
    value(TYPE.integer, Buffer.from(/^[89A-F]/.test(serial) ? `00${serial}` : serial, 'hex'))
  const entries = serials.map(serial => value(TYPE.sequence, number(serial), SOME_DAY))
  const nobody = value(TYPE.sequence)
  const said = value(
    TYPE.sequence,
    ...[number('01'), ECDSA_WITH_SHA256, nobody, SOME_DAY],
    ...(entries.length ? [value(TYPE.sequence, ...entries)] : []),
  )
  return value(TYPE.sequence, said, ECDSA_WITH_SHA256, value(TYPE.bits, Buffer.from([0])))
}

/** The serial numbers on such a list. @throws Error for anything else */
export const serialsIn = (list: Buffer): string[] => {
  const [said] = valuesIn(valuesIn(list)[0]!.body)
  // Behind the version, how it is signed, and by whom.
  const entries = valuesIn(said!.body)
    .slice(3)
    .find(({ type }) => type === TYPE.sequence)
  return valuesIn(entries?.body ?? Buffer.alloc(0)).map(({ body }) =>
    valuesIn(body)[0]!
      .body.toString('hex')
      .toUpperCase()
      .replace(/^00(?=.)/, ''),
  )
}

/** Undefined where there is no list that can be read. */
const serialsOn = (host: Host): string[] | undefined => {
  const text = host.output(`base64 -w 0 ${revokedFile}`)
  return text === undefined ? undefined : attempt(() => serialsIn(Buffer.from(text, 'base64')))
}

/** Serial numbers that any member refuses. */
export const revokedOnMembers = ({ members }: LiveCluster): string[] =>
  members.flatMap(host => serialsOn(host) ?? [])

/**
 * On every member: what any member's list has already, so that an older copy of the operator's folder lets nobody in again.
 * Where there is none yet, what the operator has revoked.
 */
export const revocationList = (host: Host, revoked?: string[]): ReturnType<Resource> => {
  const lists = host.cluster.members.map(serialsOn)
  const here = revoked ?? (lists.some(Boolean) ? [] : revokedHere(host.cluster))
  const all = [...new Set([...here, ...lists.flatMap(list => list ?? [])])].sort()
  return file(revokedFile, listOf(all), { secret: true })(host)
}
