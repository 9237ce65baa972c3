import { type Advice, type Problem, refused } from '../../../lib/errors/problem.ts'
import { file } from '../../../lib/resources/files.ts'
import { type Resource, withLosses } from '../../../lib/steps/ensure.ts'
import { gather } from '../../../lib/steps/facts.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Loss } from '../../../lib/steps/losses.ts'
import { hasUnverifiedChange } from '../../../lib/steps/rolling-restart.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { managedDirectory } from '../inventory/managed-directory.ts'
import * as paths from '../inventory/paths.ts'
import { type CaKind, caPaths, hasProvidedCertificates, isManagedCa, trustBundle } from './ca.ts'
import { hasNextCa } from './ca-lifecycle.ts'
import { inspectCertificate, pemOf, readableCertificates, splitPem } from './certificate.ts'
import { lostCas } from './losses.ts'
import { readProvidedCertificates } from './provided.ts'

/** The CAs that hosts should trust, as PEM. Reads no private key. */
export const wantedCas = (cluster: ClusterSpec, kind: CaKind): string =>
  hasProvidedCertificates(cluster, kind)
    ? pemOf(readProvidedCertificates(cluster)?.cas[kind]?.certificates ?? [])
    : trustBundle(caPaths(cluster, kind))

/** The paths of a host's CA files. A load balancer has no peer CA. */
export const caFilesOn = ({ role }: Host): [kind: CaKind, path: string][] =>
  role === 'member'
    ? [
        ['client', paths.clientCaFile],
        ['peer', paths.peerCaFile],
      ]
    : [['client', paths.balancerSsl.ca]]

/** Compares each CA file of a host with the inventory. The lists contain PEM texts. Empty for an unreachable host. */
export const readCaFiles = (host: Host) =>
  Promise.all(
    (host.unreachable ? [] : caFilesOn(host)).map(async ([kind, path]) => {
      const found = readableCertificates((await host.text(path)) ?? '').map(String)
      const wanted = readableCertificates(wantedCas(host.cluster, kind)).map(String)
      const missing = wanted.filter(ca => !found.includes(ca))
      return { kind, path, found, wanted, missing, old: found.filter(ca => !wanted.includes(ca)) }
    }),
  )

/** Whether a host trusts a CA that the inventory no longer has. Without `kind`, both kinds count. */
export const hasOldCa = async (host: Host, kind?: CaKind): Promise<boolean> =>
  (await readCaFiles(host)).some(one => one.old.length > 0 && (!kind || one.kind === kind))

/** Whether a CA file has an expired CA, and besides it at most its successor. */
export const hasExpiredCa = async (host: Host): Promise<boolean> =>
  (await readCaFiles(host)).some(({ found }) => {
    const valid = found.filter(ca => inspectCertificate(ca)!.notAfter > new Date())
    return valid.length < found.length && valid.length < 2
  })

/** The CA files of a host. With `keepOld`, CAs are only added. */
export const trustedCas = async (host: Host, { keepOld }: { keepOld: boolean }): Promise<Resource[]> => [
  ...(host.role === 'member'
    ? [managedDirectory(paths.etcdDirectory), managedDirectory(paths.sslDirectory)]
    : [managedDirectory('/etc/haproxy'), managedDirectory(paths.balancerSsl.directory)]),
  ...(await readCaFiles(host)).map(({ path, found, wanted, missing, old }) => {
    // A different order alone must not cause a restart.
    const isCurrent = !missing.length && (keepOld || !old.length)
    const cas = new Set(isCurrent ? found : [...wanted, ...(keepOld ? old : [])])
    // Also with `keepOld`: the server certificates from the new CA follow before the old CA is removed.
    const lossesOf = () => (path === paths.clientCaFile ? [lostCas(old, wanted)] : [])
    return file(path, [...cas].join(''), { marker: 'BEGIN CERTIFICATE', restartsIfChanged: true, lossesOf })
  }),
]

/** Whether a CA file that etcd uses has changed since etcd started. */
export const hasNewerCas = async (host: Host): Promise<boolean> => {
  const caFiles = [paths.clientCaFile, paths.peerCaFile]
  const { started, files, settings } = await gather({
    started: host.file(paths.startedLink),
    files: Promise.all(caFiles.map(host.file)),
    settings: Promise.all(paths.settingsFiles.map(host.text)),
  })
  const newer = caFiles
    .flatMap((path, at) => (settings.join().includes(path) && files[at]) || [])
    .filter(({ modified }) => started && modified > started.modified)
  if (!newer.length) return false
  // The clock may have been corrected since the start. A file is newer only if it is so by the old or the new clock.
  const [clock, start] = await Promise.all([host.clock(), host.output(sh`start_time ${paths.UNIT}`)])
  const now = (Date.now() + clock.offsetMs) / 1000
  const step = start ? Number(start) - started!.modified : 0
  const isAfterStart = (time: number) => time <= now - step || time >= Number(start) - 2
  return newer.some(({ modified }) => modified <= now && isAfterStart(modified))
}

/** A running member has loaded its CA files. etcd reads them only at startup. */
export const restartIfCaChanged: Resource = async host => {
  if (!(await hasNewerCas(host)) || (await host.unit(paths.UNIT)).ActiveState !== 'active') return
  return { resource: 'service', how: 'restart: it has not loaded its CAs yet', restarts: true }
}

/** Whether a member may still run with other CAs than its files contain. */
export const hasNotLoadedCas = async (host: Host): Promise<boolean> =>
  (await Promise.all([hasUnverifiedChange(host, paths.UNIT), restartIfCaChanged(host)])).some(Boolean)

/** A host would refuse certificates from a new CA. New and unreachable hosts pass. `next` is the advice. */
export const casNotLoaded = async (host: Host, next?: Advice): Promise<Problem | undefined> => {
  if (host.unreachable) return
  const lacksCa = (await readCaFiles(host)).some(({ found, missing }) => found.length && missing.length)
  if (!lacksCa && !(host.role === 'member' && (await hasNotLoadedCas(host)))) return
  return refused(`${host.name} has not loaded every CA that the inventory has`, {
    because: 'it would refuse certificates from a new CA',
    state: 'no certificate was changed',
    next,
  })
}

/**
 * Like `casNotLoaded`, but only for the CAs that can sign now. A managed CA signs only after all hosts have loaded it.
 * So an interrupted rotation or restart does not keep a new machine from getting its certificates.
 */
export const signingCaNotLoaded = async (host: Host, next?: Advice): Promise<Problem | undefined> => {
  const { cluster } = host
  const problem = await casNotLoaded(host, next)
  if (!problem) return
  const mayLackIt = (await readCaFiles(host)).some(({ kind, found, missing }) =>
    isManagedCa(cluster, kind)
      ? missing.length > (hasNextCa(cluster, kind) ? 1 : 0)
      : missing.length > 0 || found.length > 1,
  )
  return mayLackIt ? problem : undefined
}

/** The client CA is in the system trust store if `pki.trustStore` is set, and is removed from it otherwise. */
export const optionalSystemTrust: Resource = host =>
  host.cluster.pki.trustStore
    ? trustStoreWith(host, splitPem(wantedCas(host.cluster, 'client')))
    : withLosses(noSystemTrust, () => [LOST_SYSTEM_TRUST])(host)

const LOST_SYSTEM_TRUST: Loss = {
  effect: 'programs will no longer find',
  items: ['the client CA in the system trust store'],
  instead: 'if a program has no CA file of its own, set pki.trustStore: true',
}

/** The system trust store without the cluster's CAs. */
export const noSystemTrust: Resource = host => trustStoreWith(host, [])

const trustStoreWith = async (host: Host, wanted: string[]): ReturnType<Resource> => {
  const name = `etcd-runbooks-${host.cluster.name}`
  const output = await host.output(sh`read_trust_store ${name}`)
  const found = splitPem(output)
  if (String(found) === String(wanted) && !/^unfinished$/m.test(output)) return
  if (/^none$/m.test(output))
    throw refused(`${host.name} has no system trust store`, {
      because: 'pki.trustStore needs update-ca-certificates or update-ca-trust',
      state: 'no certificate was changed on it',
      next: 'install the package ca-certificates there, or set pki.trustStore: false',
    })
  return {
    resource: `trust store ${name}`,
    how: wanted.length ? (found.length ? 'update' : 'add') : 'remove',
    script: sh`update_trust_store ${name} ${wanted.map(ca => upload(`${ca}\n`))}`,
  }
}
