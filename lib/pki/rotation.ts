import type { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Action, Told } from '../hosts/actions.ts'
import type { LiveCluster } from '../hosts/host.ts'
import { addressesOf, connectedTo } from '../hosts/system.ts'
import { type Cluster, hostsOf } from '../inventory/cluster.ts'
import { notice, type Problem, refused, usage } from '../show/problem.ts'
import { listed } from '../show/text.ts'
import {
  type AuthorityKind,
  authorityCertificate,
  authorityFiles,
  crossFile,
  forEach,
  hasEnded,
  isGiven,
  isOwn,
  KINDS,
  loadAuthority,
  trustBundle,
} from './authority.ts'
import { certificatesIn, day, isIssuedBefore, issuerAmong } from './certificate.ts'
import { leavesOn } from './installed.ts'
import { formerly, replaceFile, sync, writeOnce } from './local-files.ts'
import { working } from './revocation.ts'
import { hasLoadedCas, oldCas, trustOf } from './trusted-cas.ts'

// A new authority comes in beside the old one, signs once every host trusts both, and is alone once nobody needs the old
// one. How far that is, the folder of the authorities and the hosts tell. Whoever trusts only the old one meanwhile trusts
// what the new one signs, because the old one has signed that as well.

/** The key of the one that is to sign next, until it does. */
const nextKey = (cluster: Cluster, kind: AuthorityKind): string => `${authorityFiles(cluster, kind).key}.next`

const bundleOf = (cluster: Cluster, kind: AuthorityKind): X509Certificate[] =>
  isOwn(cluster, kind) ? certificatesIn(trustBundle(authorityFiles(cluster, kind))) : []

export const isBeingReplaced = (cluster: Cluster, kind: AuthorityKind): boolean =>
  bundleOf(cluster, kind).length > 1

/** Whether one has begun to take the place of another, and some host still trusts that: the same command finishes it. */
export const isUnderWay = (cluster: LiveCluster, kind: AuthorityKind): boolean =>
  isBeingReplaced(cluster, kind) || hostsOf(cluster).some(host => oldCas(host).includes(kind))

/** Those that a new one has taken the place of, and that hosts still trust. */
const oldOnes = (cluster: Cluster, kind: AuthorityKind): X509Certificate[] => {
  if (!isBeingReplaced(cluster, kind) || existsSync(nextKey(cluster, kind))) return []
  const { certificate } = loadAuthority(authorityFiles(cluster, kind), new Date())
  return bundleOf(cluster, kind).filter(one => String(one) !== certificate)
}

const called = (kinds: AuthorityKind[]): string => listed(kinds.map(kind => `${kind} CA`))

/** The kinds that `--ca` means. @throws usage for one that was not made here */
export const kindsAsked = (cluster: Cluster, asked: string | undefined): AuthorityKind[] => {
  if (asked === undefined) return []
  const kinds = KINDS.filter(kind => asked === '' || asked === kind)
  if (!kinds.length) throw usage(`--ca ${asked} is neither client nor peer`, { next: 'see --help' })
  const given = kinds.filter(kind => isGiven(cluster, kind))
  if (!given.length) return kinds
  throw usage(`The ${called(given)} was not made here, so it can't be replaced here`, {
    because: 'the inventory gives it, under pki',
    next: 'docs/certificates.md, “Another CA”, says how to bring a new one in',
  })
}

/** Makes what takes the place of these authorities, if they are of before a moment, and of any that has ended. */
export const makeNext = (cluster: Cluster, asked: AuthorityKind[], moment: Date): Action[] => {
  const now = new Date()
  const isOld = (kind: AuthorityKind) =>
    isIssuedBefore(loadAuthority(authorityFiles(cluster, kind), now).facts, moment)
  const due = KINDS.filter(
    kind =>
      isOwn(cluster, kind) &&
      !isBeingReplaced(cluster, kind) &&
      (hasEnded(cluster, kind, now) || (asked.includes(kind) && isOld(kind))),
  )
  return forEach(
    due,
    `Make a new ${called(due)}; members then restart one at a time, first to trust it, and again to trust the old one no more`,
    async kind => {
      const files = authorityFiles(cluster, kind)
      const next = nextKey(cluster, kind)
      const certificate = await authorityCertificate(cluster, kind, next, now)
      if (!hasEnded(cluster, kind, now)) {
        const cross = await authorityCertificate(cluster, kind, next, now, loadAuthority(files, now))
        replaceFile(crossFile(files), cross, 0o644)
      }
      replaceFile(files.certificate, certificate + trustBundle(files), 0o644)
    },
  )
}

/** Has the new ones sign, once every host trusts them; one that has ended can't wait for that. */
export const useNext = (cluster: LiveCluster): Action[] => {
  const due = KINDS.filter(kind => isBeingReplaced(cluster, kind) && existsSync(nextKey(cluster, kind)))
  const isReady =
    due.some(kind => hasEnded(cluster, kind, new Date())) || !hostsOf(cluster).some(hasLoadedCas(''))
  if (!isReady) return []
  return forEach(due, `Issue certificates from the new ${called(due)} from now on`, kind => {
    const { key } = authorityFiles(cluster, kind)
    writeOnce(formerly(key), readFileSync(key), 0o600)
    renameSync(nextKey(cluster, kind), key)
    sync(cluster.pki.directory)
  })
}

const isFrom = (pem: string | undefined, authorities: X509Certificate[]): boolean => {
  const [leaf] = certificatesIn(pem ?? '')
  return leaf !== undefined && issuerAmong(leaf, authorities) !== undefined
}

/** Hosts trust the old ones no more, once no certificate on them is from there and, with clients, none elsewhere. */
export const dropOld = (cluster: LiveCluster, givesUp: boolean): Action[] => {
  const due = KINDS.filter(kind => {
    const old = oldOnes(cluster, kind)
    const isInUse = hostsOf(cluster).some(host => Object.values(leavesOn(host)).some(pem => isFrom(pem, old)))
    return old.length > 0 && !isInUse && (kind === 'peer' || givesUp || !clientsOfOld(cluster).length)
  })
  const left = due.includes('client') ? clientsOfOld(cluster).map(([name]) => name) : []
  return forEach(
    due,
    `Give up the old ${called(due)}`,
    kind => {
      const files = authorityFiles(cluster, kind)
      // A client that was not restarted still trusts only the old CA, and needs the cross-signed certificate.
      if (kind === 'peer') rmSync(crossFile(files), { force: true })
      replaceFile(files.certificate, loadAuthority(files, new Date()).certificate, 0o644)
    },
    left.length ? `Refuse ${listed(left)} from now on, unless they have new certificates?` : undefined,
  )
}

type Client = [name: string, why: string]

/** Who may still show a certificate of the old client CA: all that were handed out, and whoever is connected now. */
const clientsOfOld = (cluster: LiveCluster): Client[] => {
  const old = oldOnes(cluster, 'client')
  return old.length ? [...handedOut(cluster, old), ...connected(cluster)] : []
}

/** Certificates that were handed out; replaced ones stay there. */
const handedOut = (cluster: Cluster, old: X509Certificate[]): Client[] =>
  working(cluster, old).map(({ commonName, path, notAfter }) => {
    const shown = relative(cluster.inventory.directory, join(cluster.pki.directory, path))
    return [commonName ?? 'a client without a name', `has ${shown}, good until ${day(notAfter)}`]
  })

/** Nobody can see with which certificate. */
const connected = (cluster: LiveCluster): Client[] => {
  const hosts = hostsOf(cluster)
  const own = hosts.flatMap(addressesOf).map(({ address }) => address)
  const found = new Map<string, string[]>()
  for (const host of hosts)
    for (const address of connectedTo(host))
      if (!own.includes(address)) found.set(address, [...(found.get(address) ?? []), host.name])
  return [...found].map(([address, names]) => [address, `is connected to ${listed(names)}`])
}

const updateClients = (cluster: Cluster): string =>
  [
    `Give each client a new certificate and ${relative(cluster.inventory.directory, authorityFiles(cluster, 'client').certificate)}. To issue the certificates:`,
    'zx runbooks/13-client-access.ts',
    'zx runbooks/16-kubernetes.ts',
    'Copy the files and restart each client, including kube-apiserver (docs/clients.md). Then:',
    'zx runbooks/12-rotate-certificates.ts --finish --clients-updated',
  ].join('\n')

/** Members cannot detect which CA a client has loaded, so the operator must confirm the restarts. */
export const finishRefusal = (cluster: LiveCluster, asked: AuthorityKind[]): Problem | undefined => {
  if (!asked.includes('client') && !isBeingReplaced(cluster, 'client')) return
  const isIssuing = oldOnes(cluster, 'client').length > 0
  const clients = isIssuing
    ? clientsOfOld(cluster)
    : [...handedOut(cluster, bundleOf(cluster, 'client')), ...connected(cluster)]
  if (!clients.length) return
  return refused(
    `Removing the old client CA may cut off ${listed([...new Set(clients.map(([name]) => name))])}`,
    {
      because: 'each client needs new files and a restart. kube-apiserver reads its CA file only at startup',
      next: isIssuing
        ? updateClients(cluster)
        : `Add the new CA first. Clients keep working:\nzx runbooks/12-rotate-certificates.ts --ca${asked.includes('peer') ? '' : ' client'}`,
    },
  )
}

/** What loading the CAs means for clients, as a sentence. Empty unless there are several client CAs. */
export const effectOfNewCas = (cluster: Cluster): string => {
  const bundle = certificatesIn(trustOf(cluster, 'client'))
  if (bundle.length < 2) return ''
  const isCrossSigned =
    isOwn(cluster, 'client') && bundle.every(({ validTo }) => new Date(validTo) > new Date())
  return isCrossSigned
    ? 'Clients that trust only the old CA keep working.'
    : 'If the client CA changes, clients must already trust the new CA. kube-apiserver needs a restart for that.'
}

/** Who keeps the old client CA, and what to do then. */
export const whoNeedsOld = (cluster: LiveCluster): Told[] => {
  const clients = clientsOfOld(cluster)
  if (!clients.length) return []
  return [
    {
      event: 'table',
      first: true,
      columns: ['client', 'may still need the old CA, as it'],
      rows: clients,
    },
    notice(`The old client CA stays trusted, so none of them is cut off. ${updateClients(cluster)}`),
  ]
}
