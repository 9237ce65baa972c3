import type { KeyObject } from 'node:crypto'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { memoize } from '../../../lib/util/functions.ts'
import { type ClusterSpec, type HostSpec, srvTarget } from '../inventory/cluster.ts'
import { type Ca, type CaKind, hasProvidedCertificates } from './ca.ts'
import {
  type CertificateSpec,
  certificatesIn,
  nameOf,
  type Purpose,
  type San,
  sansOf,
  YEAR,
} from './certificate.ts'
import { keyIdentifier } from './keys.ts'
import { storeOf, type WithPki } from './store.ts'

/** With authentication on, the common name is the etcd user (etcd docs, "Role-based access control"). */
export const ADMIN_USER = 'root'
export const HAPROXY_USER = 'haproxy-check'

const BOTH: Purpose[] = ['serverAuth', 'clientAuth']

// X.520 allows 64 characters. The suffix distinguishes certificates, so the name is cut.
const named = (name: string, rest: string) => `${name.slice(0, 63 - rest.length)} ${rest}`

/** All names and addresses of a host, with and without the domain. */
export const namesOf = (cluster: ClusterSpec, { name, address, hostname, addresses }: HostSpec): string[] => {
  const own = hostname ? [name, hostname] : [name]
  const domains = [cluster.domain, cluster.etcd.discoveryDomain].flatMap(domain => domain ?? [])
  return [...own, address, ...addresses, ...domains.flatMap(domain => own.map(one => `${one}.${domain}`))]
}

/** DNS discovery also verifies the domain itself (etcd docs, "Clustering: DNS discovery"). */
const discoveredAs = (cluster: ClusterSpec, member: HostSpec): string[] => {
  const { discoveryDomain } = cluster.etcd
  return discoveryDomain ? [discoveryDomain, srvTarget(cluster, member, 'server')] : []
}

export const leafDaysFile = ({ pki }: Pick<ClusterSpec, 'pki'>) => join(pki.directory, 'leaf-days')

/** The last `pki.leafDays`. It stays in force until the cluster's name ends it. */
export const recordedLeafDays = (cluster: WithPki): number | undefined =>
  Number(/^\d{1,5}$/m.exec(storeOf(cluster).textOf(leafDaysFile(cluster)) ?? '')?.[0]) || undefined

const leaf = (
  cluster: ClusterSpec,
  commonName: string,
  purposes: Purpose[],
  names: (string | undefined)[],
): CertificateSpec => ({
  commonName,
  organization: cluster.pki.organization,
  algorithm: cluster.pki.algorithm,
  sans: sansOf(names),
  purposes,
  days: cluster.pki.leafDays ?? recordedLeafDays(cluster) ?? YEAR, // see `withLifetime`
})

const caName = (cluster: ClusterSpec, kind: CaKind, id: string) =>
  named(cluster.name, `etcd ${kind} CA ${id}`)

const shortIdOf = (key: KeyObject) => keyIdentifier(key).toString('hex').slice(0, 8)
const shortIdIn = memoize(pem => shortIdOf(certificatesIn(pem)[0]!.publicKey))

/** A CA. Its name contains a part of its key identifier, so two CAs never have the same name. */
export const caSpec = (cluster: ClusterSpec, kind: CaKind, key: KeyObject): CertificateSpec => {
  const name = caName(cluster, kind, shortIdOf(key))
  return { ...leaf(cluster, name, [], []), days: cluster.pki.caDays, isCa: true }
}

/** Whether the runbooks created this CA for this cluster, and no other CA has cross-signed it. pki/ can also have a copy of any CA. */
const servesOnlyThisCluster = (cluster: ClusterSpec, kind: CaKind, { files, facts, chain }: Ca) =>
  !files.given &&
  facts.commonName === caName(cluster, kind, shortIdIn(facts.pem)) &&
  certificatesIn(chain)
    .map(({ issuer }) => nameOf(issuer))
    .every(name => name === caName(cluster, kind, name.slice(-8)))

/**
 * By default, a certificate lasts as long as its CA. With the user's own CA it lasts a year: other services may trust
 * that CA, and they do not read the revocation list.
 */
export const withLifetime = (
  cluster: ClusterSpec,
  kind: CaKind,
  ca: Ca,
  spec: CertificateSpec,
): CertificateSpec =>
  !cluster.pki.leafDays && !recordedLeafDays(cluster) && servesOnlyThisCluster(cluster, kind, ca)
    ? { ...spec, days: Number.POSITIVE_INFINITY }
    : spec

/**
 * A server certificate. It covers the load balancers, which pass TLS through.
 * etcd's gateway also presents it as a client. The space in its common name prevents a match with a user.
 */
export const serverSpec = (cluster: ClusterSpec, member: HostSpec, also: string[] = []): CertificateSpec =>
  leaf(cluster, named(member.name, 'server'), BOTH, [
    ...[member, ...cluster.loadBalancers].flatMap(host => namesOf(cluster, host)),
    ...[member.peerAddress, 'localhost', '127.0.0.1', '::1'],
    ...[cluster.virtualAddress?.address, cluster.etcd.discoveryDomain],
    ...also,
  ])

/** The common name of all peer certificates of a cluster, for etcd's `allowed-cn`. */
export const peerCommonName = (cluster: ClusterSpec): string => named(cluster.name, 'etcd peer')

/** A peer certificate. Peers verify the source address, so it covers `sources` (etcd docs, "Transport security model"). */
export const peerSpec = (cluster: ClusterSpec, member: HostSpec, sources: string[]): CertificateSpec =>
  leaf(cluster, peerCommonName(cluster), BOTH, [
    ...namesOf(cluster, member),
    member.peerAddress,
    ...sources,
    ...discoveredAs(cluster, member),
  ])

/** A client certificate for an etcd user. It works from any address. */
export const clientSpec = (cluster: ClusterSpec, user: string): CertificateSpec =>
  leaf(cluster, user, ['clientAuth'], [])

/** With authentication on, the HTTP gateway rejects a common name (etcd's embed/serve.go). So the organization names the client. */
export const gatewayClientSpec = (cluster: ClusterSpec, user: string): CertificateSpec => ({
  ...clientSpec(cluster, user),
  commonName: undefined,
  organization: user,
})

export type Use = 'server' | 'peer' | 'admin' | 'check' | 'client'

/** The requirements for a certificate in `pki.from`. */
export type Need = {
  use: Use
  member?: HostSpec
  /** `the server certificate of etcd1` */
  what: string
  /** Why it is needed. */
  because: string
  /** The CA that must have issued it. */
  kind: CaKind
  /** Accepted file names without extension, best first. */
  names: string[]
  purposes: Purpose[]
  /** All of these must be covered. */
  sans: San[]
  /** And one of these. */
  oneOf: San[]
}

/** Full names come first, because one directory may serve several clusters. */
const fileNames = ({ domain }: ClusterSpec, { name, hostname, address }: HostSpec): string[] => {
  const names = hostname ? [name, hostname] : [name]
  return [...(domain ? names.map(one => `${one}.${domain}`) : []), ...names, address]
}

/** The certificates that `pki.from` must have for the members and load balancers. */
export const needsOf = (cluster: ClusterSpec): Need[] =>
  [
    ...cluster.members.flatMap(member => memberNeeds(cluster, member)),
    admin,
    ...(cluster.loadBalancers.length ? [check] : []),
  ].filter(({ kind }) => hasProvidedCertificates(cluster, kind))

const memberNeeds = (cluster: ClusterSpec, member: HostSpec): Need[] => {
  const own = fileNames(cluster, member)
  const common = (use: 'server' | 'peer') => ({
    use,
    member,
    what: `the ${use} certificate of ${member.name}`,
    // The last names are for one certificate that all members share.
    names: [
      ...own.flatMap(name => [`${name}-${use}`, `${use}-${name}`]),
      ...own,
      ...[use, 'etcd', 'members', 'wildcard'],
    ],
    purposes: BOTH,
  })
  // Clients connect directly, or through the load balancers.
  const endpoints = [member, ...cluster.loadBalancers].flatMap(({ address, addresses }) => [
    address,
    ...addresses,
  ])
  return [
    {
      ...common('server'),
      because: 'the member presents it to its clients',
      kind: 'client',
      sans: sansOf([...endpoints, cluster.virtualAddress?.address, cluster.etcd.discoveryDomain]),
      // Backups connect to the local member.
      oneOf: isIP(member.address) ? [] : sansOf(['127.0.0.1', 'localhost']),
    },
    {
      ...common('peer'),
      because: 'the member presents it to the other members',
      kind: 'peer',
      // The source addresses are checked later, on the host.
      sans: sansOf([member.peerAddress, ...discoveredAs(cluster, member)]),
      oneOf: [],
    },
  ]
}

const clientNeed = (use: Use, what: string, because: string, ...names: string[]): Need => ({
  use,
  what,
  because,
  names,
  kind: 'client',
  purposes: ['clientAuth'],
  sans: [],
  oneOf: [],
})
const admin = clientNeed(
  'admin',
  'the admin’s client certificate',
  'etcdctl, backups and these runbooks present it to members (common name root, once authentication is on)',
  ...['admin', 'etcd-admin', 'root', 'client'],
)
const check = clientNeed(
  'check',
  'the client certificate of HAProxy’s health checks',
  'load balancers present it to members. Use a common name that is not an etcd user, such as haproxy-check',
  ...['haproxy-check', 'haproxy', 'check', 'healthcheck'],
)
/** For 13-client-access. */
export const needOfClient = (name: string): Need =>
  clientNeed('client', `the client certificate of ${name}`, 'the inventory has it under access', name)
