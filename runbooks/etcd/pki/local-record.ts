import { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import { failed, type Problem, runbookCommand } from '../../../lib/errors/problem.ts'
import { keepSessionsAlive } from '../../../lib/ssh/heartbeat.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import type { HostSpec } from '../inventory/cluster.ts'
import { certificatesIn, inspectCertificate, issuerAmong } from './certificate.ts'
import { storeOf, type WithPki, type WithStore } from './store.ts'

// What the PKI directory has issued and retired. The members have a record in the same format: see serial-record.ts.
//
//   etcd1 10.0.0.11 SERIAL [local] [unconfirmed]
//   load-balancer:lb1 SERIAL [local] [retired] [unconfirmed]
//   client:billing SERIAL [retired]
//   password:billing NUMBER
//   ca:client FINGERPRINT [retired]

/** The subdirectory of the PKI directory for revoked certificates. */
export const REVOKED = 'revoked'
/** The name of the record in the PKI directory. */
export const LOCAL_RECORD = 'serials'
/** A client's folder has this marker file once the operator has confirmed that the client uses it. */
export const HANDED_OUT = 'handed-out'

export type Recorded = {
  kind: 'member' | 'load-balancer' | 'client' | 'password' | 'ca'
  name: string
  /** Only for a member. */
  address?: string
  /** In upper-case hexadecimal. For a CA it is the SHA-256 fingerprint. For a password it is a random number. */
  serial: string
  /** The machine with this record has had the certificate. An earlier machine may have had the same name. */
  isLocal?: boolean
  isRetired?: boolean
  /** It was sent to this host, but this record has not seen it there. A killed run or a hostile host can be the cause. */
  isUnconfirmed?: boolean
}

const LINE =
  /^(?:(load-balancer|client|password|ca):(\w[\w.@-]*)|([a-z\d][a-z\d-]*) ([\w:][\w.:-]*)) ((?:[\dA-F]{2}){1,32})( local)?( retired)?( unconfirmed)?$/gm

/** Skips unknown lines. Only the fingerprint of a CA can start with a zero byte. */
const entriesIn = (text: string): Recorded[] =>
  [...text.matchAll(LINE)]
    .filter(([, kind, , , , serial = '']) => kind === 'ca' || !serial.startsWith('00'))
    .map(([, kind = 'member', name, member, address, serial = '', local, retired, unconfirmed]) => ({
      kind: kind as Recorded['kind'],
      name: name ?? member!,
      address,
      serial,
      isLocal: Boolean(local),
      isRetired: Boolean(retired),
      ...(unconfirmed && { isUnconfirmed: true }),
    }))

// A run reads the same records many times.
const parsed = memoize(entriesIn)

/** The entries of a record's text. Callers must not change them. */
export const parseRecord = (text = ''): Recorded[] => [...parsed(text)]

const lineOf = ({ kind, name, address, serial, isLocal, isRetired, isUnconfirmed }: Recorded): string => {
  const owner = kind === 'member' ? `${name} ${address}` : `${kind}:${name}`
  const words = [owner, serial, isLocal && 'local', isRetired && 'retired', isUnconfirmed && 'unconfirmed']
  return words.filter(Boolean).join(' ')
}

/** Sorted lines, so that equal records are equal files. The unknown lines of `before` stay: a later release may need them. */
export const formatRecord = (entries: Recorded[], before = ''): string => {
  const unknown = (before.match(/.+/g) ?? []).filter(line => !entriesIn(line).length)
  const lines = new Set([...entries.map(lineOf), ...unknown])
  return [...lines]
    .map(line => `${line}\n`)
    .sort()
    .join('')
}

/** One entry for each owner and certificate. It is retired or confirmed if any of its duplicates is. */
export const mergeRecords = (entries: Recorded[]): Recorded[] => {
  const keyOf = ({ kind, name, serial }: Recorded) => `${kind} ${name} ${serial}`
  return [...Map.groupBy(entries, keyOf).values()].map(same => ({
    ...(same.findLast(({ isUnconfirmed }) => !isUnconfirmed) ?? same.at(-1)!),
    isLocal: false,
    isRetired: same.some(({ isRetired }) => isRetired),
  }))
}

/** The entry of a CA certificate in PEM. `name` is `client` or `peer`. */
export const caEntry = (name: string, pem: string): Recorded => ({
  kind: 'ca',
  name,
  serial: certificatesIn(pem)[0]!.fingerprint256.replaceAll(':', ''),
})

// PEM or DER.
const certificateIn = memoize(
  file =>
    inspectCertificate(file) ??
    attempt(() => inspectCertificate(String(new X509Certificate(Buffer.from(file, 'latin1'))))),
)

/** The path of the directory for revoked certificates, which may not exist. @throws Problem exit 1 if it is a file */
export const revokedDirectory = (cluster: WithPki): string => {
  const path = join(cluster.pki.directory, REVOKED)
  const store = storeOf(cluster)
  if (!store.exists(path) || store.stat(path)?.isDirectory) return path
  throw failed(`${path} is a file, but must be a directory`, {
    because: 'copying a certificate creates such a file if the directory does not exist yet',
    state: 'the certificate in that file is not revoked',
    next: [
      'move the file into a new directory. If you copied several certificates, copy the others again. Then run this again:',
      command`mv ${path} ${path}.crt && mkdir ${path} && mv ${path}.crt ${path}/`,
    ],
  })
}

/** The client certificates in all subdirectories of the PKI directory, or in `only`. `path` is relative to the PKI directory. */
export const clientCertificates = (cluster: WithPki, only: typeof REVOKED | '' = '') =>
  storeOf(cluster).cached(`certificates ${only}`, () => readCertificates(cluster, only))

const readCertificates = (cluster: WithPki, only: string) => {
  const { directory } = cluster.pki
  const store = storeOf(cluster)
  const paths = store
    .filesBelow(only ? revokedDirectory(cluster) : directory)
    .map(({ name }) => (only ? `${only}/${name}` : name))
  // In the directory for revoked certificates, any file name counts.
  return paths
    .filter(path => /^revoked\/.*(?<!\.key)$|\/[^/]*\.(crt|cer|pem)$/.test(path))
    .sort()
    .flatMap(path => {
      keepSessionsAlive()
      const facts = certificateIn(attempt(() => store.read(`${directory}/${path}`).toString('latin1')) ?? '')
      return facts && !facts.isCa ? [{ path, isRevoked: path.startsWith(`${REVOKED}/`), ...facts }] : []
    })
}

/** `clientCertificates` skips such a file, so that it stops no repair and no other revocation. */
export const unreadableRevocation = (cluster: WithPki): Problem | undefined => {
  const store = storeOf(cluster)
  const directory = join(cluster.pki.directory, REVOKED)
  const files =
    store.exists(directory) && store.stat(directory)?.isDirectory ? store.filesBelow(directory) : []
  const file = files.find(
    ({ name }) => !name.endsWith('.key') && !attempt(() => store.read(join(directory, name))),
  )
  if (!file) return
  return failed(`${join(directory, file.name)} cannot be read, so its certificate is not revoked`, {
    kind: 'credentials-unknown',
    next: ['correct its owner or its mode. Then:', runbookCommand('13-client-access')],
  })
}

/** The client certificates from these CAs that are neither revoked nor expired. */
export const validClientCertificates = (cluster: WithPki, cas: X509Certificate[]) =>
  clientCertificates(cluster).filter(
    ({ isRevoked, notAfter, pem }) =>
      !isRevoked && notAfter > new Date() && issuerAmong(certificatesIn(pem)[0]!, cas),
  )

/** The record in the PKI directory, without the certificates of its folders. */
export const recordFile = (cluster: WithPki): Recorded[] =>
  parseRecord(storeOf(cluster).textOf(join(cluster.pki.directory, LOCAL_RECORD)))

/** The record in the PKI directory, merged with the client folders and the revoked certificates there. */
export const localRecord = (cluster: WithPki): Recorded[] =>
  storeOf(cluster).cached('record', () => readRecord(cluster))

const readRecord = (cluster: WithPki): Recorded[] => {
  const certificates = clientCertificates(cluster)
  const clients = certificates.flatMap(({ path, serial }): Recorded | [] => {
    const [, name] = /^(?:access|revoked)\/(\w[\w.@-]*)(?:[./].*)?\/\1\.crt$/.exec(path) ?? []
    return name ? { kind: 'client', name, serial } : []
  })
  const revoked = new Set(certificates.filter(({ isRevoked }) => isRevoked).map(({ serial }) => serial))
  return mergeRecords([...recordFile(cluster), ...clients]).map(one => ({
    ...one,
    isRetired: one.isRetired || revoked.has(one.serial),
  }))
}

/** Replaces the record in the PKI directory, if it differs. */
export const writeLocalRecord = ({ pki, store }: WithStore, entries: Recorded[]): void => {
  const path = join(pki.directory, LOCAL_RECORD)
  const before = store.textOf(path) ?? ''
  const text = formatRecord(mergeRecords(entries), before)
  if (text === before) return
  store.makeUntracked(pki.directory)
  store.write(path, text)
}

/** The entry of a host's certificate. */
export const hostEntry = ({ role, name, address }: HostSpec, serial: string): Recorded => ({
  kind: role === 'member' ? role : 'load-balancer',
  name,
  address,
  serial,
})

/** Records a certificate that `host` is about to get. */
export const recordUnconfirmed = (cluster: WithStore, host: HostSpec, pem: string): void => {
  const entry = hostEntry(host, inspectCertificate(pem)!.serial)
  writeLocalRecord(cluster, [...localRecord(cluster), { ...entry, isUnconfirmed: true }])
}

export const asRetired = (entry: Recorded): Recorded => ({ ...entry, isRetired: true })

/** Records a retirement here, before any host learns of it. So a killed run resumes, and does not find its directory outdated. */
export const retire = (cluster: WithStore, entries: Recorded[]): void =>
  writeLocalRecord(cluster, [...localRecord(cluster), ...entries.map(asRetired)])

/** Serial numbers of the certificates that the operator has revoked. */
export const revokedLocally = (cluster: WithPki): string[] =>
  [
    ...clientCertificates(cluster, REVOKED),
    ...localRecord(cluster).filter(({ kind, isRetired }) => isRetired && kind !== 'ca'),
  ].map(({ serial }) => serial)
