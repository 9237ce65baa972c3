import { isIP } from 'node:net'
import type { ClusterSpec, HostSpec } from '../inventory/cluster.ts'
import { type Scheme, url } from '../inventory/formats.ts'
import {
  clientCaFile,
  dataDirectory,
  pair,
  peerCaFile,
  revokedFile,
  walFilesDirectory,
} from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { peerGuard } from '../pki/peer-guard.ts'

/** Settings by flag name, without the leading dashes. */
export type Flags = Record<string, string>

/**
 * The steps from http to TLS. A member can connect to peers that are one step behind.
 * - `plain`: http only.
 * - `both`: certificates are loaded, and clients can use http or https. Peers use http.
 * - `peer`: peers use https.
 * - `tls`: https only.
 */
export const TLS_PHASES = ['plain', 'both', 'peer', 'tls'] as const
export type TlsPhase = (typeof TLS_PHASES)[number]

/** The schemes that the client port accepts. */
const clientSchemes = (phase: TlsPhase): Scheme[] =>
  phase === 'plain' ? ['http'] : phase === 'tls' ? ['https'] : ['http', 'https']
/** The scheme that new clients should use. */
export const clientScheme = (phase: TlsPhase): Scheme => (phase === 'plain' ? 'http' : 'https')
/** The scheme of the peer URL. */
export const peerScheme = (phase: TlsPhase): Scheme =>
  phase === 'peer' || phase === 'tls' ? 'https' : 'http'

const schemes = (urls = ''): string => [...new Set(urls.match(/\b\w+(?=:\/\/)/g))].sort().join()

/** Whether the client or peer side has a certificate, a key and a CA. */
export const hasTls = (flags: Flags, prefix: '' | 'peer-'): boolean =>
  ['cert-file', 'key-file', 'trusted-ca-file'].every(key => flags[`${prefix}${key}`])

/** Undefined if the settings match no phase. */
export const tlsPhaseOf = (flags: Flags | undefined): TlsPhase | undefined => {
  if (!flags) return undefined
  const client = hasTls(flags, '')
  if (client !== hasTls(flags, 'peer-')) return undefined
  return TLS_PHASES.find(
    phase =>
      client === (phase !== 'plain') &&
      schemes(flags['listen-client-urls']) === clientSchemes(phase).join() &&
      schemes(flags['listen-peer-urls']) === peerScheme(phase),
  )
}

/** etcd binds only to IP addresses. For a DNS name it listens on all IPv4 interfaces. */
const bindable = (address: string) => (isIP(address) ? address : '0.0.0.0')

/** A wildcard address includes loopback, and a second bind would fail. */
const withLoopback = (address: string) =>
  ['0.0.0.0', '::', '127.0.0.1'].includes(address) ? [address] : [address, '127.0.0.1']

/** The URL that peers connect to. */
export const peerUrl = ({ etcd }: ClusterSpec, { peerAddress }: HostSpec, phase: TlsPhase): string =>
  url(peerScheme(phase), peerAddress, etcd.peerPort)

/** Settings with the names and types of etcd.yaml (etcd docs, "Configuration options"). */
export type Settings = Record<string, unknown>

export type SettingsInput = {
  cluster: ClusterSpec
  member: HostSpec
  phase: TlsPhase
  /** Replaces the `initial-cluster` of the inventory, for discovery or for a member that joins. */
  joining?: Settings
}

const tlsSection = (name: 'server' | 'peer', ca: string, more: unknown): Settings => ({
  'cert-file': pair(name).certificate,
  'key-file': pair(name).key,
  'trusted-ca-file': ca,
  'client-cert-auth': true,
  ...Object(more),
})

/** The default settings, by the comment above each section. Add a new key of etcd.yaml here. */
const sections = ({ cluster, member, phase, joining }: SettingsInput) => {
  const { config: user, version, clientPort, peerPort, metricsPort } = cluster.etcd
  const clientAddresses = withLoopback(bindable(member.address))
  const isMonitored = cluster.monitoring.from.length > 0
  return {
    '': {
      name: member.name,
      'data-dir': dataDirectory(cluster, member),
      ...(cluster.etcd.walBase && { 'wal-dir': walFilesDirectory(cluster, member) }),
    },
    'Listen addresses.': {
      'listen-client-urls': clientSchemes(phase)
        .flatMap(scheme => clientAddresses.map(address => url(scheme, address, clientPort)))
        .join(),
      // Patroni replaces its endpoints with these URLs, so they include http while clients may use it.
      'advertise-client-urls': clientSchemes(phase)
        .map(scheme => url(scheme, member.address, clientPort))
        .join(),
      'listen-peer-urls': url(peerScheme(phase), bindable(member.peerAddress), peerPort),
      // Always http, so that it also answers when certificates are broken.
      'listen-metrics-urls': (isMonitored ? clientAddresses : ['127.0.0.1'])
        .map(address => url('http', address, metricsPort))
        .join(),
    },
    'Mutual TLS for clients and peers.': phase !== 'plain' && {
      'client-transport-security': tlsSection('server', clientCaFile, user['client-transport-security']),
      // This undocumented key is the only way to set the list in etcd.yaml.
      ClientTLSInfo: { CRLFile: revokedFile },
      'peer-transport-security': tlsSection('peer', peerCaFile, {
        ...peerGuard(cluster),
        ...Object(user['peer-transport-security']),
      }),
      ...(!user['peer-crl-file'] && { PeerTLSInfo: { CRLFile: revokedFile } }),
    },
    'Bootstrap. etcd reads these only if the data directory is empty.': {
      'initial-advertise-peer-urls': peerUrl(cluster, member, phase),
      ...(joining ?? {
        'initial-cluster': cluster.members
          .map(other => `${other.name}=${peerUrl(cluster, other, phase)}`)
          .join(),
      }),
      'initial-cluster-state': joining?.['initial-cluster-state'] ?? 'new',
      'initial-cluster-token': cluster.etcd.token,
    },
    'Storage. At the quota, the cluster refuses writes.': {
      'quota-backend-bytes': DEFAULT_QUOTA,
      // The inventory refuses another mode without its own retention.
      'auto-compaction-mode': 'periodic',
      'auto-compaction-retention': '1h',
    },
    // No initial corruption check: it stalls the peers of a starting member (docs/decisions/023).
    'Safety.': {
      'strict-reconfig-check': true,
      ...(!supports(version, 'preVoteDefault') && { 'pre-vote': true }),
      ...(!supports(version, 'gatewayWithConfigFile') && { 'enable-grpc-gateway': true }),
    },
    'Logs go to the journal.': { logger: 'zap', 'log-outputs': ['stderr'] },
  }
}

/** The sections of settings for any style. `etcd.config` overrides defaults in place. Its other keys come last. */
export const settingsOf = (input: SettingsInput) => {
  const user = { ...input.cluster.etcd.config }
  // `sections` merges these keys with their defaults.
  for (const key of ['client-transport-security', 'peer-transport-security']) delete user[key]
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
const DEFAULT_QUOTA = 2 * 1024 ** 3

/** A value of `quota-backend-bytes` in bytes. etcd reads 0 as the default, and a negative value as no limit. */
export const quotaLimit = (value: unknown): number =>
  Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value) || DEFAULT_QUOTA

/** Keys that etcd reads only if the data directory is empty (etcd docs, "Configuration options"). */
export const BOOTSTRAP_ONLY =
  /^(initial-(advertise-peer-urls|cluster|cluster-state|cluster-token)|discovery(-.*)?)$/
