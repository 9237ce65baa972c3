import { createPublicKey, type KeyObject, type X509Certificate } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type Action, locally } from '../hosts/actions.ts'
import { attempt, type LiveCluster, names } from '../hosts/host.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { failed, Problem, refused, usage } from '../show/problem.ts'
import { Secret } from '../show/secret.ts'
import { type CertificateFacts, certificatesIn, day, inspectCertificate, pemOf } from './certificate.ts'
import { type KeyFile, keyIn, newKey, revealKey } from './keys.ts'
import { requirePrivate, unreadable, writeOnce } from './local-files.ts'
import { authoritySpec } from './profiles.ts'
import { authorityFault } from './validity.ts'

/** Clients and peers are trusted by different authorities, so that no client can pose as a member. */
export type AuthorityKind = 'client' | 'peer'
export const KINDS: AuthorityKind[] = ['client', 'peer']

/** Where an authority lies on the operator's machine; `given` ones are the operator's and are never written. */
type AuthorityFiles = { certificate: string; key: string; given: boolean }

export type Authority = {
  /** PEM of what signs; its file may have more for hosts to trust, such as the root above a given one. */
  certificate: string
  key: KeyObject
  /** PEM that goes behind what it signs: by it, whoever still trusts only the authority before it trusts this one. */
  chain: string
  facts: CertificateFacts
  files: AuthorityFiles
}

/** Whether the certificates of a kind are made elsewhere: `pki.from` has them, and no key is here to sign any. */
export const isProvided = ({ pki }: Cluster, kind: AuthorityKind): boolean =>
  pki.from !== undefined && pki[`${kind}Ca`]?.key === undefined

/** The files the inventory gives, or the ones of our own authority. */
export const authorityFiles = (cluster: Cluster, kind: AuthorityKind): AuthorityFiles => {
  const given = cluster.pki[`${kind}Ca`]
  const at = (path: string) => resolve(cluster.inventory.directory, path)
  if (given?.key) return { certificate: at(given.certificate), key: at(given.key), given: true }
  const { directory } = cluster.pki
  return { certificate: `${directory}/${kind}-ca.crt`, key: `${directory}/${kind}-ca.key`, given: false }
}

/**
 * Whether there is an authority. A key alone does not count: its certificate was never written, so no host can trust it,
 * and making the authority goes on from that key.
 */
export const hasAuthority = ({ given, certificate }: AuthorityFiles): boolean =>
  given || existsSync(certificate)

/** Whether the inventory gives it, or what it has issued: then others renew and replace it. */
export const isGiven = (cluster: Cluster, kind: AuthorityKind): boolean =>
  isProvided(cluster, kind) || authorityFiles(cluster, kind).given

/** Whether it was made here, so that it can be replaced here. */
export const isOwn = (cluster: Cluster, kind: AuthorityKind): boolean =>
  !isGiven(cluster, kind) && hasAuthority(authorityFiles(cluster, kind))

const read = (path: string, { given }: AuthorityFiles): string => {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    throw unreadable(error, path, {
      because: given ? 'the inventory names it under pki' : 'it is one half of this cluster’s authority',
      next: given
        ? 'correct the path in the inventory'
        : 'copy it from the machine or the backup where this cluster was set up; never make a new one beside the old',
    })
  }
}

/** An authority's key as it lies there, maybe locked. @throws usage when others can read it */
export const keyFile = (files: AuthorityFiles): KeyFile => {
  const text = new Secret(read(files.key, files))
  requirePrivate(files.key, 'who has this key can make certificates that your etcd trusts')
  return { path: files.key, shown: files.key, text }
}

const loadKey = (files: AuthorityFiles): KeyObject => keyIn(keyFile(files))

/** All certificates of an authority's file; a key that lies in the same one must not go to any host. */
const certificatesOf = (files: AuthorityFiles): X509Certificate[] => {
  const text = read(files.certificate, files)
  const found = attempt(() => certificatesIn(text))
  if (found?.length) return found
  throw usage(`${files.certificate} holds no certificate that can be read`, {
    next: `openssl x509 -in ${files.certificate} -noout -text`,
  })
}

/** What hosts shall trust, from the certificate's file alone; empty while the authority is yet to be made. */
export const trustBundle = (files: AuthorityFiles): string =>
  hasAuthority(files) ? pemOf(certificatesOf(files)) : ''

/** The CA's certificate, cross-signed by the previous CA. */
export const crossFile = ({ certificate }: AuthorityFiles): string => certificate.replace(/crt$/, 'cross.crt')

/** Loads an authority and checks that it can sign now. @throws usage that names the file and the cure */
export const loadAuthority = (files: AuthorityFiles, now: Date): Authority => {
  const bad = (what: string, next: string) => usage(`${files.certificate} ${what}`, { next })
  const certificates = certificatesOf(files)
  const key = loadKey(files)
  const own = certificates.find(one => one.checkPrivateKey(key))
  const facts = inspectCertificate(String(own))
  if (!own || !facts)
    throw bad(`does not belong to the key ${files.key}`, 'put the two files of one authority together')
  const fault = authorityFault(own, now)
  if (fault) {
    const isOver = !files.given && facts.notAfter <= now
    throw bad(fault.what, isOver ? 'zx runbooks/12-rotate-certificates.ts' : fault.next)
  }
  const crossed = existsSync(crossFile(files)) ? certificatesIn(readFileSync(crossFile(files), 'utf8')) : []
  const chain = pemOf(crossed.filter(one => one.checkPrivateKey(key) && new Date(one.validTo) > now))
  return { certificate: facts.pem, key, chain, facts, files }
}

/**
 * The certificate of an authority whose key is at `path`, signed by itself or by another. The key goes first and is kept:
 * a run that was killed before the certificate goes on with the same key.
 */
export const authorityCertificate = async (
  cluster: Cluster,
  kind: AuthorityKind,
  path: string,
  now: Date,
  by?: Authority,
): Promise<string> => {
  const { occasion, signCertificate } = await import('./issue.ts')
  if (!existsSync(path)) writeOnce(path, revealKey(await newKey(cluster.pki.algorithm)), 0o600)
  const key = loadKey({ certificate: path, key: path, given: false })
  const publicKey = createPublicKey(key)
  const spec = authoritySpec(cluster, kind, publicKey)
  return signCertificate(spec, publicKey, by ?? { key }, occasion(spec.days, now, by?.facts.notAfter))
}

/**
 * The authority of a cluster, made if there is none yet; an existing one is only ever loaded. Of two runs at once both
 * end up with the authority of the first. @throws usage for files that are no good, failed if it can't be written
 */
export const ensureAuthority = async (
  cluster: Cluster,
  kind: AuthorityKind,
  now: Date,
): Promise<Authority> => {
  const { directory } = cluster.pki
  const files = authorityFiles(cluster, kind)
  try {
    if (!hasAuthority(files)) {
      mkdirSync(directory, { recursive: true, mode: 0o700 })
      chmodSync(directory, 0o700)
      // Whoever keeps the inventory in git must not commit keys by accident.
      writeOnce(`${directory}/.gitignore`, '*\n', 0o600)
      writeOnce(files.certificate, await authorityCertificate(cluster, kind, files.key, now), 0o644)
    }
    return loadAuthority(files, now)
  } catch (error) {
    if (error instanceof Problem) throw error
    throw failed(`cannot make the ${kind} authority in ${directory}`, {
      because: (error as Error).message,
      state: 'nothing was changed on any host; what is in the folder is good and will be completed',
      next: 'make the folder writable and run this again',
    })
  }
}

/** The authority made here that signs now has ended. */
export const hasEnded = (cluster: Cluster, kind: AuthorityKind, now: Date): boolean => {
  if (!isOwn(cluster, kind)) return false
  const files = authorityFiles(cluster, kind)
  const key = loadKey(files)
  const own = certificatesOf(files).find(one => one.checkPrivateKey(key))
  return own !== undefined && new Date(own.validTo) <= now
}

/** That the authorities which sign here can do so. @throws usage naming the file; one that ends early is warned of */
export const checkAuthorities = (cluster: Cluster, now: Date): void => {
  for (const kind of KINDS) {
    const files = authorityFiles(cluster, kind)
    if (isProvided(cluster, kind) || !hasAuthority(files)) continue
    // Whoever renews what has ended must be able to begin.
    if (cluster.pki.renewBefore && hasEnded(cluster, kind, now)) continue
    const { notAfter } = loadAuthority(files, now).facts
    if (notAfter.getTime() < now.getTime() + cluster.pki.leafDays * 86_400_000)
      cluster.warnings.push(
        `${files.certificate} ends on ${day(notAfter)}, and so will what it signs, whatever pki.leafDays says`,
      )
  }
}

/** Makes the authorities that are missing on the operator's machine, once every member was asked whom it trusts. */
export const makeAuthorities = (cluster: LiveCluster): Action[] => {
  const missing = KINDS.filter(
    kind => !isProvided(cluster, kind) && !hasAuthority(authorityFiles(cluster, kind)),
  )
  if (!missing.length) return []
  const unseen = cluster.members.filter(({ lost }) => lost)
  if (unseen.length)
    throw refused(
      `A CA is only made when every member was asked what it trusts; ${names(unseen)} was not reached`,
      { state: 'no certificate was changed', next: 'bring every member within reach' },
    )
  return forEach(missing, `Make the ${missing.join(' and the ')} CA in ${cluster.pki.directory}`, kind =>
    ensureAuthority(cluster, kind, new Date()),
  )
}

/** One action on the operator's machine for all these authorities; none if there are none. */
export const forEach = (
  kinds: AuthorityKind[],
  title: string,
  work: (kind: AuthorityKind) => unknown,
  question?: string,
): Action[] => {
  const local = async () => {
    for (const kind of kinds) await work(kind)
  }
  return kinds.length ? [locally(title, local, { question })] : []
}
