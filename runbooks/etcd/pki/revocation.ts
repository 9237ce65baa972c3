import { join } from 'node:path'
import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { unifiedDiff } from '../../../lib/output/diff.ts'
import { file } from '../../../lib/resources/files.ts'
import { ifUnread } from '../../../lib/ssh/read-error.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { balancerSsl, pair, revokedFile, startedLink, UNIT } from '../inventory/paths.ts'
import { advertisedEndpoints } from './advertised.ts'
import { inspectCertificate } from './certificate.ts'
import { CRL_DATE, decodeCrl, encodeCrl, serialsIn } from './crl.ts'
import { clientCertificates, LOCAL_RECORD, localRecord, REVOKED, revokedLocally } from './local-record.ts'

/** Serial numbers of the certificates that this host uses. */
export const installedSerials = async (host: Host): Promise<string[]> => {
  const paths = [pair('client'), pair('server'), pair('peer')].map(({ certificate }) => certificate)
  const installed = await Promise.all([...paths, `${balancerSsl.pairDirectory}/tls.crt`].map(host.text))
  return installed.flatMap(pem => inspectCertificate(pem ?? '')?.serial ?? [])
}

/** The operator has revoked a certificate that this host still uses. */
export const revokedButInUse = async (host: Host): Promise<Problem | undefined> => {
  if (host.unreachable) return
  const serials = await installedSerials(host)
  const revoked = clientCertificates(host.cluster, REVOKED).find(({ serial }) => serials.includes(serial))
  if (!revoked) return
  return refused(`${host.name} still uses the certificate ${revoked.path}`, {
    because: 'revoking it would cut off these runbooks, members, backups or load balancers',
    state: 'members still accept the certificate',
    next: [
      'replace it first: with 05-pki if it is in pki.from, or else:',
      runbookCommand('12-rotate-certificates'),
    ],
  })
}

/** Undefined if the member has no CRL. */
const crlAsBase64 = async (host: Host) => {
  const { found, base64 } = await gather({
    found: host.file(revokedFile),
    base64: host.output(sh`ignore_missing base64 -w 0 ${revokedFile}`),
  })
  return base64 || (found && '')
}

const decoded = memoize(base64 => attempt((): readonly string[] => decodeCrl(Buffer.from(base64, 'base64'))))

/** The serial numbers in a member's CRL. Undefined for a missing or corrupt CRL. */
const readCrl = async (host: Host) => {
  const text = await crlAsBase64(host)
  return text === undefined ? undefined : decoded(text)
}

/** Whether a member has a CRL that cannot be parsed. */
export const hasDamagedCrl = async (host: Host): Promise<boolean> =>
  (await crlAsBase64(host)) !== undefined && !(await readCrl(host))

/** The serial numbers in each CRL that can be read. A failed read stops only the update of that member's own CRL. */
export const readCrls = async ({ members }: Pick<Cluster, 'members'>) =>
  (await onAll(reachable(members), host => readCrl(host).catch(ifUnread(undefined)))).filter(
    crl => crl !== undefined,
  )

/** Serial numbers that any reachable member refuses. */
export const revokedOnAnyMember = async (cluster: Cluster): Promise<string[]> =>
  (await readCrls(cluster)).flat()

/** Serial numbers in a majority of the CRLs that can be read. So one compromised member cannot revoke for its peers. */
export const revokedOnMembers = async (cluster: Pick<Cluster, 'members'>): Promise<string[]> => {
  const crls = (await readCrls(cluster)).map(serials => new Set(serials))
  const hasMajority = (serial: string) => crls.filter(crl => crl.has(serial)).length > crls.length / 2
  return [...new Set(crls.flatMap(crl => [...crl]))].filter(hasMajority)
}

// Not a part of the local record. A drill revokes production's members, and production must not follow it.
const crlCopy = ({ pki }: Cluster) => join(pki.directory, 'revoked-serials')
const linesOfCrlCopy = (cluster: Cluster) => cluster.store.textOf(crlCopy(cluster))?.match(/.+/g) ?? []
const readCrlCopy = (cluster: Cluster) =>
  linesOfCrlCopy(cluster).filter(line => /^([\dA-F]{2}){1,32}$/.test(line))

/** Copies what the members refuse, and `added`, to an existing PKI directory. So it survives the loss of all members. */
export const saveRevocations = async ({ cluster }: Run, added: string[] = []) => {
  const { store, pki } = cluster
  // Without the lock, this run revokes nothing. The next run can make the copy.
  if (!store.isWritable() || !store.exists(join(pki.directory, LOCAL_RECORD))) return
  const saved = linesOfCrlCopy(cluster)
  const all = new Set([...saved, ...(await revokedOnMembers(cluster)), ...added])
  const known = new Set([...saved, ...revokedLocally(cluster)])
  if ([...all].some(serial => !known.has(serial)))
    store.write(crlCopy(cluster), `${[...all].sort().join('\n')}\n`)
}

/**
 * A member's CRL only grows. It gets `revoked`, what a majority refuses, and the revocations in the PKI directory that have
 * reached any member. The first CRL of a cluster gets all of those. A damaged CRL may have had any of the operator's.
 */
export const revocationList = async (host: Host, revoked: string[] = []): ReturnType<Resource> => {
  const { cluster } = host
  const [base64 = '', isDamaged, agreed, crls] = await Promise.all([
    crlAsBase64(host),
    hasDamagedCrl(host),
    revokedOnMembers(cluster),
    readCrls(cluster),
  ])
  const found = Buffer.from(base64, 'base64')
  const [own, local, onAnyMember] = [serialsIn(found), revokedLocally(cluster), new Set(crls.flat())]
  const begun = [...local, ...readCrlCopy(cluster)].filter(serial => !crls.length || onAnyMember.has(serial))
  const all = [...new Set([...own, ...agreed, ...begun, ...(isDamaged ? local : []), ...revoked])].sort()
  const change = await file(revokedFile, encodeCrl(all), { hideDiff: true, marker: CRL_DATE })(host)
  // The damage can include the marker. Only another tool writes PEM.
  if (change && isDamaged && !found.includes('X509 CRL')) change.refusalWithoutAdopt = undefined
  // A CRL is binary, and has only the serial number of each certificate.
  const asText = (serials: string[]) => serials.map(serial => `revoked serial number ${serial}\n`).join('')
  const text = asText(all)
  return change && { ...change, text, diff: unifiedDiff(asText(own.toSorted()), text) || change.diff }
}

/** A certificate is public, so a load balancer can show any. Only its own count. */
const serialsInUse = async (host: Host): Promise<string[]> => {
  const installed = await installedSerials(host)
  if (host.role === 'member') return installed
  const ofOthers = [
    ...localRecord(host.cluster).filter(({ kind, name }) => kind !== 'load-balancer' || name !== host.name),
    ...clientCertificates(host.cluster, REVOKED),
  ]
  return installed.filter(serial => !ofOthers.some(other => other.serial === serial))
}

/**
 * For a cluster whose data is replaced: also gets the revocations that only lost members had.
 * It leaves out the certificates that the hosts use, because the new cluster could not start without them.
 */
export const completeRevocationList: Resource = async host => {
  const { cluster } = host
  const inUse = new Set((await onAll(reachable(hostsOf(cluster)), serialsInUse)).flat())
  const known = [...revokedLocally(cluster), ...readCrlCopy(cluster)]
  return revocationList(
    host,
    known.filter(serial => !inUse.has(serial)),
  )
}

/** Written by `close_connections`. Contains `restart` if the kernel cannot close connections. */
const CLOSED_MARKER = '/run/etcd-runbooks/connections-closed'

/** A member has this marker file for itself until it has closed its connections, and for each member that a run left out. */
export const watchesMarker = ({ name }: { name: string }) => `/run/etcd-runbooks/open-watches.${name}`

/** The members that may still serve a watch whose user has lost the right to it. */
export const withOpenWatches = async ({ members }: Cluster): Promise<Host[]> =>
  hostsWhere(members, async member => {
    const markers = await onAll(reachable(members), host => host.text(watchesMarker(member)))
    return markers.some(Boolean)
  })

const modified = async (host: Host, path: string) => (await host.file(path))?.modified ?? 0

const readConnections = (host: Host) =>
  gather({
    written: modified(host, revokedFile),
    closed: modified(host, CLOSED_MARKER),
    started: modified(host, startedLink),
    marker: host.text(CLOSED_MARKER),
    watches: host.text(watchesMarker(host)),
    service: host.unit(UNIT),
  })

/** etcd checks the CRL only during a handshake, and the right to a watch only at its start. So older connections must close. */
const noOlderConnections =
  (crl: Resource): Resource =>
  async host => {
    const [willChange, { written, closed, started, service, watches }] = await Promise.all([
      crl(host),
      readConnections(host),
    ])
    const isMarked = watches !== undefined || host.wouldChange(`file ${watchesMarker(host)}`)
    if (!willChange && !isMarked && (service.MainPID === '0' || written < Math.max(started, closed))) return
    const [endpoint] = await advertisedEndpoints(host, ['client'])
    return {
      resource: 'client connections',
      how: 'close all, to end open watches; clients with access reconnect',
      script: sh`
        close_connections ${CLOSED_MARKER} ${endpoint?.port ?? host.cluster.etcd.clientPort}
        ${isMarked ? sh`remove_file ${watchesMarker(host)}` : []}`,
    }
  }

/** A member restarts if its kernel could not close the connections. */
export const restartIfStillConnected: Resource = async host => {
  const { closed, started, marker, service } = await readConnections(host)
  if (service.MainPID === '0' || closed < started || marker?.trim() !== 'restart') return
  return {
    resource: 'client connections',
    how: 'restart: the kernel cannot close connections',
    restarts: true,
  }
}

/** Revokes these serial numbers on a member, and closes its client connections. */
export const revokeSerials = (serials: string[]): Resource[] => {
  const crl: Resource = host => revocationList(host, serials)
  return [crl, noOlderConnections(crl)]
}
