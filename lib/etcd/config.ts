import { isIP } from 'node:net'
import type { Cluster, Host } from '../inventory/cluster.ts'
import { type Scheme, url } from '../inventory/formats.ts'
import {
  clientCaFile,
  dataDirectory,
  logDirectory,
  pair,
  peerCaFile,
  revokedFile,
} from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { peerGuard } from '../pki/trusted-cas.ts'
import type { Options } from './config-formats.ts'

/**
 * How far a member's configuration has come on the way from plain http to TLS alone:
 * `plain` all http · `both` TLS material loaded, clients may use either, peers still http · `peer` the same with
 * peers on https · `tls` https alone. Each step keeps every link to members one step behind (etcd docs, security,
 * "convert to TLS", with the CA loaded everywhere first).
 */
export const PHASES = ['plain', 'both', 'peer', 'tls'] as const
export type Phase = (typeof PHASES)[number]

/** Schemes the client port answers, on one and the same port; http first. */
const clientSchemes = (phase: Phase): Scheme[] =>
  phase === 'plain' ? ['http'] : phase === 'tls' ? ['https'] : ['http', 'https']
/** What clients are told to use, and what our own tools use. */
export const clientScheme = (phase: Phase): Scheme => (phase === 'plain' ? 'http' : 'https')
export const peerScheme = (phase: Phase): Scheme => (phase === 'peer' || phase === 'tls' ? 'https' : 'http')

const schemes = (urls = ''): string => [...new Set(urls.match(/\w+(?=:\/\/)/g))].sort().join()

// Without the trusted CA a side verifies nobody, so it does not count as TLS.
export const hasTls = (options: Options, prefix: '' | 'peer-'): boolean =>
  ['cert-file', 'key-file', 'trusted-ca-file'].every(key => options[`${prefix}${key}`])

/** The phase of settings found on a host, or undefined when it is none of them (foreign, half-edited or unreadable). */
export const phaseOf = (options: Options | undefined): Phase | undefined => {
  if (!options) return undefined
  const client = hasTls(options, '')
  if (client !== hasTls(options, 'peer-')) return undefined
  return PHASES.find(
    phase =>
      client === (phase !== 'plain') &&
      schemes(options['listen-client-urls']) === clientSchemes(phase).join() &&
      schemes(options['listen-peer-urls']) === peerScheme(phase),
  )
}

// etcd binds only IP addresses; a name may resolve to anything, so all IPv4 interfaces it is.
const bindable = (address: string) => (isIP(address) ? address : '0.0.0.0')

// A wildcard already covers loopback; the same port twice would fail to bind.
const withLoopback = (address: string) =>
  ['0.0.0.0', '::', '127.0.0.1'].includes(address) ? [address] : [address, '127.0.0.1']

/** By which others dial a member. */
export const peerUrl = ({ etcd }: Cluster, { peerAddress }: Host, phase: Phase): string =>
  url(peerScheme(phase), peerAddress, etcd.peerPort)

/** etcd's settings by the names and with the types of its configuration file (etcd docs, "Configuration options"). */
export type Settings = Record<string, unknown>

export type SettingsInput = {
  cluster: Cluster
  member: Host
  phase: Phase
  /** By what it finds the others as long as it does not know them, in place of the inventory's list. */
  meeting?: Settings
}

const tlsSection = (name: 'server' | 'peer', ca: string, more: unknown): Settings => ({
  'cert-file': pair(name).certificate,
  'key-file': pair(name).key,
  'trusted-ca-file': ca,
  'client-cert-auth': true,
  ...Object(more),
})

const GATE = 'InitialCorruptCheck'
/** A restart compares the member's data with its peers before it serves; 3.6 says so with a feature gate. */
const corruptCheck = (version: string, user: Settings): Settings => {
  if (!supports(version, 'featureGates')) return { 'experimental-initial-corrupt-check': true }
  const own = String(user['feature-gates'] ?? '')
  // 3.6 refuses to start with both the gate and the key it replaced.
  if ('experimental-initial-corrupt-check' in user) return own ? { 'feature-gates': own } : {}
  return { 'feature-gates': own.includes(GATE) ? own : [own, `${GATE}=true`].filter(Boolean).join() }
}

const sections = ({ cluster, member, phase, meeting }: SettingsInput) => {
  const { config: user, version, clientPort, peerPort, metricsPort } = cluster.etcd
  const clientAddresses = withLoopback(bindable(member.address))
  const isWatched = cluster.monitoring.from.length > 0
  return {
    '': {
      name: member.name,
      'data-dir': dataDirectory(cluster, member),
      ...(cluster.etcd.walBase && { 'wal-dir': logDirectory(cluster, member) }),
    },
    'Where it listens, and what it tells clients.': {
      'listen-client-urls': clientSchemes(phase)
        .flatMap(scheme => clientAddresses.map(address => url(scheme, address, clientPort)))
        .join(),
      'advertise-client-urls': url(clientScheme(phase), member.address, clientPort),
      'listen-peer-urls': url(peerScheme(phase), bindable(member.peerAddress), peerPort),
      // Plain http always: it must answer while the client port cannot.
      'listen-metrics-urls': (isWatched ? clientAddresses : ['127.0.0.1'])
        .map(address => url('http', address, metricsPort))
        .join(),
    },
    'Both sides prove who they are; clients and peers have a CA each.': phase !== 'plain' && {
      'client-transport-security': tlsSection('server', clientCaFile, user['client-transport-security']),
      // In the file etcd knows it by this name alone, which its documentation does not have.
      ClientTLSInfo: { CRLFile: revokedFile },
      'peer-transport-security': tlsSection('peer', peerCaFile, {
        ...peerGuard(cluster),
        ...Object(user['peer-transport-security']),
      }),
      ...(!user['peer-crl-file'] && { PeerTLSInfo: { CRLFile: revokedFile } }),
    },
    'Read once, when the data directory is empty; later the members know each other.': {
      'initial-advertise-peer-urls': peerUrl(cluster, member, phase),
      ...(meeting ?? {
        'initial-cluster': cluster.members
          .map(other => `${other.name}=${peerUrl(cluster, other, phase)}`)
          .join(),
      }),
      'initial-cluster-state': meeting?.['initial-cluster-state'] ?? 'new',
      'initial-cluster-token': cluster.etcd.token,
    },
    'Room: the quota is the size at which the cluster stops taking writes.': {
      'quota-backend-bytes': DEFAULT_QUOTA,
      // A mode of the user's brings its own retention: the inventory refuses one without the other.
      'auto-compaction-mode': 'periodic',
      'auto-compaction-retention': '1h',
    },
    'Guards.': {
      'strict-reconfig-check': true,
      ...(!supports(version, 'preVoteDefault') && { 'pre-vote': true }),
      ...(!supports(version, 'gatewayWithConfigFile') && { 'enable-grpc-gateway': true }),
      ...corruptCheck(version, user),
    },
    'Logs go to the journal.': { logger: 'zap', 'log-outputs': ['stderr'] },
  }
}

/**
 * Everything a member is told, for a phase of its TLS, in groups, each with the sentence that stands above it where comments
 * can stand; the same whatever `etcd.style` it is written in. What the user says in `etcd.config` replaces the defaults here;
 * keys without a default follow at the end.
 */
export const settingsOf = (input: SettingsInput) => {
  const user = { ...input.cluster.etcd.config }
  // Already merged: the sections of TLS, and the gates together with our own.
  for (const key of ['client-transport-security', 'peer-transport-security', 'feature-gates'])
    delete user[key]
  const groups = Object.entries(sections(input)).map(([comment, values]) => {
    const merged: Settings = {}
    for (const [key, value] of Object.entries(values)) {
      merged[key] = Object.hasOwn(user, key) ? user[key] : value
      delete user[key]
    }
    return { comment, values: merged }
  })
  return [...groups, { comment: 'From the inventory.', values: user }].filter(
    ({ values }) => Object.keys(values).length,
  )
}

/** etcd's own default for `quota-backend-bytes`. */
export const DEFAULT_QUOTA = 2 * 1024 ** 3

/** Keys etcd reads only while the data directory is empty (etcd docs, configuration, "clustering"). */
export const BOOTSTRAP_ONLY =
  /^(initial-(advertise-peer-urls|cluster|cluster-state|cluster-token)|discovery(-.*)?)$/
