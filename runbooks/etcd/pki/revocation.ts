import { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Problem, refused, zx } from '../../../lib/errors/problem.ts'
import { file } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { balancerSsl, pair, revokedFile, startedLink, UNIT } from '../inventory/paths.ts'
import { certificatesIn, inspectCertificate, issuerAmong } from './certificate.ts'
import { CRL_DATE, decodeCrl, encodeCrl } from './crl.ts'

/** The subdirectory of the PKI directory for revoked certificates. */
export const REVOKED = 'revoked'

// PEM or DER.
const certificateIn = memoize(file =>
  attempt(() => inspectCertificate(String(new X509Certificate(Buffer.from(file, 'latin1'))))),
)

const filesBelow = (folder: string): string[] =>
  existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: 'utf8' }) : []

/** The client certificates in all subdirectories of the PKI directory, or in `only`. `path` is relative to the PKI directory. */
const clientCertificates = ({ pki }: Pick<ClusterSpec, 'pki'>, only = '') =>
  filesBelow(join(pki.directory, only))
    .map(path => join(only, path))
    // In the directory for revoked certificates, any file name counts.
    .filter(path => /^revoked\/.*(?<!\.key)$|\/.*\.(crt|cer|pem)$/.test(path))
    .sort()
    .flatMap(path => {
      const facts = certificateIn(attempt(() => readFileSync(join(pki.directory, path), 'latin1')) ?? '')
      return facts && !facts.isCa ? [{ path, isRevoked: path.startsWith(`${REVOKED}/`), ...facts }] : []
    })

/** Serial numbers of the client certificates in a subdirectory of the PKI directory. */
export const serialsIn = (cluster: Pick<ClusterSpec, 'pki'>, subdirectory: string): string[] =>
  clientCertificates(cluster, subdirectory).map(({ serial }) => serial)

/** Serial numbers of the certificates that the operator has revoked. */
export const revokedLocally = (cluster: Pick<ClusterSpec, 'pki'>): string[] => serialsIn(cluster, REVOKED)

/** The operator has revoked a certificate that this host still uses. */
export const revokedButInUse = async (host: Host): Promise<Problem | undefined> => {
  if (host.unreachable) return
  const paths = [pair('client'), pair('server'), pair('peer')].map(({ certificate }) => certificate)
  const installed = await Promise.all([...paths, `${balancerSsl.pairDirectory}/tls.crt`].map(host.text))
  const serials = installed.map(pem => inspectCertificate(pem ?? '')?.serial)
  const revoked = clientCertificates(host.cluster, REVOKED).find(({ serial }) => serials.includes(serial))
  if (!revoked) return
  return refused(`${host.name} still uses the certificate ${revoked.path}`, {
    because: 'revoking it would cut off these runbooks, members, backups or load balancers',
    state: 'members still accept the certificate',
    next: ['replace it first: with 05-pki if it is in pki.from, or else:', zx('12-rotate-certificates')],
  })
}

/** The client certificates from these CAs that are neither revoked nor expired. */
export const validClientCertificates = (cluster: Pick<ClusterSpec, 'pki'>, cas: X509Certificate[]) =>
  clientCertificates(cluster).filter(
    ({ isRevoked, notAfter, pem }) =>
      !isRevoked && notAfter > new Date() && issuerAmong(certificatesIn(pem)[0]!, cas),
  )

/** The serial numbers in each member's CRL. Undefined for a missing or corrupt CRL. */
const readCrls = ({ members }: Cluster) =>
  onAll(reachable(members), async host => {
    const text = await host.output(sh`base64 -w 0 ${revokedFile}`)
    return text === undefined ? undefined : attempt(() => decodeCrl(Buffer.from(text, 'base64')))
  })

/** Serial numbers that any reachable member refuses. */
export const revokedOnMembers = async (cluster: Cluster): Promise<string[]> =>
  (await readCrls(cluster)).flatMap(serials => serials ?? [])

/**
 * A member's CRL: the CRLs of all members, plus `revoked`. So an old copy of the PKI directory cannot undo a revocation.
 * The first CRL of a cluster contains the certificates that the operator has revoked.
 */
export const revocationList = async (host: Host, revoked?: string[]): ReturnType<Resource> => {
  const crls = await readCrls(host.cluster)
  const added = revoked ?? (crls.some(Boolean) ? [] : revokedLocally(host.cluster))
  const all = [...new Set([...added, ...crls.flatMap(serials => serials ?? [])])].sort()
  return file(revokedFile, encodeCrl(all), { secret: true, marker: CRL_DATE })(host)
}

/** Written by `close_connections`. Contains `restart` if the kernel cannot close connections. */
const CLOSED_MARKER = '/run/etcd-runbooks/connections-closed'

/** etcd checks the CRL only during a handshake. So connections that are older than the CRL must be closed. */
const noOlderConnections =
  (crl: Resource): Resource =>
  async host => {
    const modified = async (path: string) => (await host.file(path))?.modified ?? 0
    const { willChange, written, closed, started, marker, service } = await gather({
      willChange: crl(host),
      written: modified(revokedFile),
      closed: modified(CLOSED_MARKER),
      started: modified(startedLink),
      marker: host.text(CLOSED_MARKER),
      service: host.unit(UNIT),
    })
    if (service.MainPID === '0' && !willChange) return
    const resource = 'client connections'
    if (willChange || written >= Math.max(started, closed)) {
      const script = sh`close_connections ${CLOSED_MARKER} ${host.cluster.etcd.clientPort}`
      return { resource, how: 'close all; clients that are not revoked reconnect', script }
    }
    if (written >= started && marker?.trim() === 'restart')
      return { resource, how: 'restart: the kernel cannot close connections', restarts: true }
  }

/** Revokes these serial numbers on a member, and closes its client connections. Use it with `rolling`. */
export const revokeSerials = (serials: string[]): Resource[] => {
  const crl: Resource = host => revocationList(host, serials)
  return [crl, noOlderConnections(crl)]
}
