import { createPublicKey, type X509Certificate } from 'node:crypto'
import { failed, notice, Problem } from '../../../lib/errors/problem.ts'
import { backupPath } from '../../../lib/resources/local-files.ts'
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
import { storeOf, type WithStore } from './store.ts'

// Creates and replaces the CAs in the PKI directory. Its files show how far a rotation is:
//
//   after           client-ca.crt   client-ca.key   client-ca.key.next
//   addNextCa       new and old     old             new
//   activateNextCa  new and old     new
//   removeOldCa     new             new
//
// Without the old key, addFirstCa replaces the first two steps.

/** Signs a CA certificate for the key at `path`. A missing key is written first, so a killed run resumes with it. */
const signCa = async (cluster: WithStore, kind: CaKind, path: string, now: Date, by?: Ca) => {
  const { serialAndDates, signCertificate } = await import('./issue.ts')
  const { store, pki } = cluster
  if (!store.exists(path)) store.writeOnce(path, revealKey(await newKey(pki.algorithm)))
  const key = keyIn(readCaKey({ ...caPaths(cluster, kind), key: path }))
  const publicKey = createPublicKey(key)
  const spec = caSpec(cluster, kind, publicKey)
  return signCertificate(spec, publicKey, by ?? { key }, serialAndDates(spec.days, now, by?.facts.notAfter))
}

/** Creates a CA unless it exists, and loads it. @throws Problem exit 2 for invalid files, exit 1 if writing fails */
export const ensureCa = async (cluster: WithStore, kind: CaKind, now: Date): Promise<Ca> => {
  const { store } = cluster
  const { directory } = cluster.pki
  const files = caPaths(cluster, kind)
  try {
    if (!caExists(files)) {
      store.makeUntracked(directory)
      store.makePrivate(directory)
      store.writeOnce(files.certificate, await signCa(cluster, kind, files.key, now), 0o644)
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
  isRotating(cluster, kind) && storeOf(cluster).exists(nextKey(cluster, kind))

/** The CAs that are still trusted, but no longer sign. */
export const oldCas = (cluster: ClusterSpec, kind: CaKind): X509Certificate[] => {
  if (!isRotating(cluster, kind) || hasNextCa(cluster, kind)) return []
  const { certificate } = loadCa(caPaths(cluster, kind), new Date())
  return managedCas(cluster, kind).filter(ca => String(ca) !== certificate)
}

/** Creates the next CA. The old CA cross-signs it, so clients that trust only the old CA keep working. */
export const addNextCa = async (cluster: WithStore, kind: CaKind): Promise<void> => {
  const now = new Date()
  const files = caPaths(cluster, kind)
  const sign = (by?: Ca) => signCa(cluster, kind, nextKey(cluster, kind), now, by)
  if (!isCaExpired(cluster, kind, now))
    cluster.store.write(crossSignedPath(files), await sign(loadCa(files, now)), 0o644)
  cluster.store.write(files.certificate, (await sign()) + trustBundle(files), 0o644)
}

/** True while the client CA is replaced by a CA that it has not cross-signed. */
export const isRotatingWithoutKey = (cluster: ClusterSpec): boolean =>
  isRotating(cluster, 'client') && !storeOf(cluster).exists(crossSignedPath(caPaths(cluster, 'client')))

const clientsMarker = ({ pki }: ClusterSpec) => `${pki.directory}/client-ca.unconfirmed`

/** True between `addFirstCa` and `confirmClients`. */
export const waitsForClients = (cluster: ClusterSpec): boolean =>
  isRotating(cluster, 'client') && storeOf(cluster).exists(clientsMarker(cluster))

/** After this, the new client CA signs server certificates. */
export const confirmClients = (cluster: WithStore): void => cluster.store.remove(clientsMarker(cluster))

/** Creates a signing CA in a directory that has none, next to the `old` CAs (PEM). Nothing cross-signs it. */
export const addFirstCa = async (cluster: WithStore, kind: CaKind, old: string): Promise<void> => {
  const files = caPaths(cluster, kind)
  const { store } = cluster
  if (kind === 'client') store.write(clientsMarker(cluster), '')
  // These may belong to an old CA.
  for (const path of [files.key, nextKey(cluster, kind), crossSignedPath(files)])
    if (store.exists(path)) store.move(path, backupPath(path))
  store.writeOnce(files.certificate, (await signCa(cluster, kind, files.key, new Date())) + old, 0o644)
}

/** Makes the next CA the signing CA. Keeps a copy of the old key. */
export const activateNextCa = (cluster: WithStore, kind: CaKind): void => {
  const { key, store } = caPaths(cluster, kind)
  store.writeOnce(backupPath(key), store.read(key))
  store.move(nextKey(cluster, kind), key)
}

const rotationMarker = (cluster: ClusterSpec, kind: CaKind) => `${cluster.pki.directory}/${kind}-ca.rotating`
/** Other runbooks also complete a rotation. A forgotten marker file must not cancel the next rotation. */
const MARKER_LIFETIME_MS = 86_400_000

/** True between `removeOldCa` and `finishRotation`, for one day at most. */
export const isFinishing = (cluster: ClusterSpec, kind: CaKind): boolean => {
  const marker = storeOf(cluster).stat(rotationMarker(cluster, kind))
  return marker !== undefined && Date.now() - marker.modified < MARKER_LIFETIME_MS
}

/** After this, --ca starts a new rotation. */
export const finishRotation = (cluster: WithStore, kind: CaKind): void =>
  cluster.store.remove(rotationMarker(cluster, kind))

/** Leaves only the signing CA in the CA file. 05-pki then removes the old CA from the hosts. */
export const removeOldCa = (cluster: WithStore, kind: CaKind): void => {
  const files = caPaths(cluster, kind)
  cluster.store.write(rotationMarker(cluster, kind), '')
  retire(
    cluster,
    oldCas(cluster, kind).map(ca => caEntry(kind, String(ca))),
  )
  // A client that was not restarted still trusts only the old CA, and needs the cross-signed certificate.
  if (kind === 'peer') cluster.store.remove(crossSignedPath(files))
  else confirmClients(cluster)
  cluster.store.write(files.certificate, loadCa(files, new Date()).certificate, 0o644)
}

/** The advice to back up new CA keys, unless the runbooks copy them to restic. */
export const reminderToBackUpPki = (cluster: ClusterSpec) =>
  !cluster.backup.elsewhere?.pki &&
  CA_KINDS.some(kind => isManagedCa(cluster, kind)) &&
  notice(`Back up ${cluster.pki.directory} now. It has the only copy of the CA keys.`)
