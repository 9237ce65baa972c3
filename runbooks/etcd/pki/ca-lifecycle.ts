import { createPublicKey, type X509Certificate } from 'node:crypto'
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs'
import { failed, notice, Problem } from '../../../lib/errors/problem.ts'
import { backupPath, replaceFile, sync, writeOnce } from '../../../lib/resources/local-files.ts'
import { makeUntracked } from '../../../lib/util/untracked.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import {
  CA_KINDS,
  type Ca,
  type CaKind,
  caExists,
  caPaths,
  crossSignedPath,
  isCaExpired,
  isManagedCa,
  loadCa,
  readCaKey,
  trustBundle,
} from './ca.ts'
import { certificatesIn } from './certificate.ts'
import { keyIn, newKey, revealKey } from './keys.ts'
import { caEntry, retire } from './local-record.ts'
import { caSpec } from './profiles.ts'

// Creates and replaces the CAs in the PKI directory. Its files show how far a rotation is:
//
//   after           client-ca.crt   client-ca.key   client-ca.key.next
//   addNextCa       new and old     old             new
//   activateNextCa  new and old     new
//   removeOldCa     new             new
//
// Without the old key, addFirstCa replaces the first two steps.

/** Signs a CA certificate for the key at `path`. A missing key is written first, so a killed run resumes with it. */
const signCa = async (cluster: ClusterSpec, kind: CaKind, path: string, now: Date, by?: Ca) => {
  const { serialAndDates, signCertificate } = await import('./issue.ts')
  if (!existsSync(path)) writeOnce(path, revealKey(await newKey(cluster.pki.algorithm)), 0o600)
  const key = keyIn(readCaKey({ key: path, given: false }))
  const publicKey = createPublicKey(key)
  const spec = caSpec(cluster, kind, publicKey)
  return signCertificate(spec, publicKey, by ?? { key }, serialAndDates(spec.days, now, by?.facts.notAfter))
}

/** Creates a CA unless it exists, and loads it. @throws Problem exit 2 for invalid files, exit 1 if writing fails */
export const ensureCa = async (cluster: ClusterSpec, kind: CaKind, now: Date): Promise<Ca> => {
  const { directory } = cluster.pki
  const files = caPaths(cluster, kind)
  try {
    if (!caExists(files)) {
      makeUntracked(directory)
      chmodSync(directory, 0o700)
      writeOnce(files.certificate, await signCa(cluster, kind, files.key, now), 0o644)
    }
    return loadCa(files, now)
  } catch (error) {
    if (error instanceof Problem) throw error
    throw failed(`Cannot create the ${kind} CA in ${directory}`, {
      because: (error as Error).message,
      state: 'this step changed no host. The next run completes the files in the directory',
      next: 'fix the cause, then run the same command again',
    })
  }
}

const nextKey = (cluster: ClusterSpec, kind: CaKind) => `${caPaths(cluster, kind).key}.next`

/** The CA certificates in the PKI directory. Empty for an external CA. */
export const managedCas = (cluster: ClusterSpec, kind: CaKind): X509Certificate[] =>
  isManagedCa(cluster, kind) ? certificatesIn(trustBundle(caPaths(cluster, kind))) : []

/** True between `addNextCa` and `removeOldCa`. */
export const isRotating = (cluster: ClusterSpec, kind: CaKind): boolean =>
  managedCas(cluster, kind).length > 1

/** True between `addNextCa` and `activateNextCa`. */
export const hasNextCa = (cluster: ClusterSpec, kind: CaKind): boolean =>
  isRotating(cluster, kind) && existsSync(nextKey(cluster, kind))

/** The CAs that are still trusted, but no longer sign. */
export const oldCas = (cluster: ClusterSpec, kind: CaKind): X509Certificate[] => {
  if (!isRotating(cluster, kind) || hasNextCa(cluster, kind)) return []
  const { certificate } = loadCa(caPaths(cluster, kind), new Date())
  return managedCas(cluster, kind).filter(ca => String(ca) !== certificate)
}

/** Creates the next CA. The old CA cross-signs it, so clients that trust only the old CA keep working. */
export const addNextCa = async (cluster: ClusterSpec, kind: CaKind): Promise<void> => {
  const now = new Date()
  const files = caPaths(cluster, kind)
  const sign = (by?: Ca) => signCa(cluster, kind, nextKey(cluster, kind), now, by)
  if (!isCaExpired(cluster, kind, now))
    replaceFile(crossSignedPath(files), await sign(loadCa(files, now)), 0o644)
  replaceFile(files.certificate, (await sign()) + trustBundle(files), 0o644)
}

/** True while the client CA is replaced by a CA that it has not cross-signed. */
export const isRotatingWithoutKey = (cluster: ClusterSpec): boolean =>
  isRotating(cluster, 'client') && !existsSync(crossSignedPath(caPaths(cluster, 'client')))

const clientsMarker = ({ pki }: ClusterSpec) => `${pki.directory}/client-ca.unconfirmed`

/** True between `addFirstCa` and `confirmClients`. */
export const waitsForClients = (cluster: ClusterSpec): boolean =>
  isRotating(cluster, 'client') && existsSync(clientsMarker(cluster))

/** After this, the new client CA signs server certificates. */
export const confirmClients = (cluster: ClusterSpec): void => rmSync(clientsMarker(cluster), { force: true })

/** Creates a signing CA in a directory that has none, next to the `old` CAs (PEM). Nothing cross-signs it. */
export const addFirstCa = async (cluster: ClusterSpec, kind: CaKind, old: string): Promise<void> => {
  const files = caPaths(cluster, kind)
  if (kind === 'client') replaceFile(clientsMarker(cluster), '', 0o600)
  // These may belong to an old CA.
  for (const path of [files.key, nextKey(cluster, kind), crossSignedPath(files)])
    if (existsSync(path)) renameSync(path, backupPath(path))
  writeOnce(files.certificate, (await signCa(cluster, kind, files.key, new Date())) + old, 0o644)
}

/** Makes the next CA the signing CA. Keeps a copy of the old key. */
export const activateNextCa = (cluster: ClusterSpec, kind: CaKind): void => {
  const { key } = caPaths(cluster, kind)
  writeOnce(backupPath(key), readFileSync(key), 0o600)
  renameSync(nextKey(cluster, kind), key)
  sync(cluster.pki.directory)
}

const rotationMarker = (cluster: ClusterSpec, kind: CaKind) => `${cluster.pki.directory}/${kind}-ca.rotating`
/** Other runbooks also complete a rotation. A forgotten marker file must not cancel the next rotation. */
const MARKER_LIFETIME_MS = 86_400_000

/** True between `removeOldCa` and `finishRotation`, for one day at most. */
export const isFinishing = (cluster: ClusterSpec, kind: CaKind): boolean => {
  const marker = statSync(rotationMarker(cluster, kind), { throwIfNoEntry: false })
  return marker !== undefined && Date.now() - marker.mtimeMs < MARKER_LIFETIME_MS
}

/** After this, --ca starts a new rotation. */
export const finishRotation = (cluster: ClusterSpec, kind: CaKind): void =>
  rmSync(rotationMarker(cluster, kind), { force: true })

/** Leaves only the signing CA in the CA file. 05-pki then removes the old CA from the hosts. */
export const removeOldCa = (cluster: ClusterSpec, kind: CaKind): void => {
  const files = caPaths(cluster, kind)
  replaceFile(rotationMarker(cluster, kind), '', 0o600)
  retire(
    cluster,
    oldCas(cluster, kind).map(ca => caEntry(kind, String(ca))),
  )
  // A client that was not restarted still trusts only the old CA, and needs the cross-signed certificate.
  if (kind === 'peer') rmSync(crossSignedPath(files), { force: true })
  else confirmClients(cluster)
  replaceFile(files.certificate, loadCa(files, new Date()).certificate, 0o644)
}

/** The advice to back up new CA keys, unless the runbooks copy them to restic. */
export const reminderToBackUpPki = (cluster: ClusterSpec) =>
  !cluster.backup.elsewhere?.pki &&
  CA_KINDS.some(kind => isManagedCa(cluster, kind)) &&
  notice(`Back up ${cluster.pki.directory} now. It has the only copy of the CA keys.`)
