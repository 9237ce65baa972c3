import { isIP } from 'node:net'
import { failed } from '../../../lib/errors/problem.ts'
import { memoize } from '../../../lib/util/functions.ts'
import { linesOf } from '../../../lib/util/text.ts'
import type { ClusterSpec, HostSpec } from '../inventory/cluster.ts'
import { type Scheme, url } from '../inventory/formats.ts'
import { dataDirectory, walFilesDirectory } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { allowedPeerNames } from '../pki/allowed-peer-names.ts'
import { template } from './template.ts'
import { yaml } from './yaml.ts'

/** Settings by flag name, without the leading dashes. */
export type Flags = Record<string, string>

/**
 * The steps from http to TLS. A member can connect to peers that are one step behind.
 * - `plain`: http only.
 * - `1-client-tls`: certificates are loaded, and clients can use http or https. Peers use http.
 * - `2-peer-tls`: peers use https.
 * - `tls`: https only.
 */
export const TLS_PHASES = ['plain', '1-client-tls', '2-peer-tls', 'tls'] as const
export type TlsPhase = (typeof TLS_PHASES)[number]

/** The schemes that the client port accepts. */
const clientSchemes = (phase: TlsPhase): Scheme[] =>
  phase === 'plain' ? ['http'] : phase === 'tls' ? ['https'] : ['http', 'https']
/** The scheme that new clients should use. */
export const clientScheme = (phase: TlsPhase): Scheme => (phase === 'plain' ? 'http' : 'https')
/** The scheme of the peer URL. */
export const peerScheme = (phase: TlsPhase): Scheme =>
  phase === '2-peer-tls' || phase === 'tls' ? 'https' : 'http'

const schemes = (urls = ''): string => [...new Set(urls.match(/\b\w+(?=:\/\/)/g))].sort().join()

/** Whether the client or peer side has a certificate, a key and a CA. */
export const hasTls = (flags: Flags, prefix: '' | 'peer-'): boolean =>
  ['cert-file', 'key-file', 'trusted-ca-file'].every(key => flags[`${prefix}${key}`])

/** Whether the peer port accepts only certificates with certain names. */
export const hasAllowedPeerNames = (flags: Flags = {}): boolean =>
  Boolean(flags['peer-cert-allowed-cn'] || flags['peer-cert-allowed-hostname'])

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

/** The value of `listen-metrics-urls` for this address and loopback. */
export const metricsUrls = (address: string, port: number): string =>
  withLoopback(bindable(address))
    .map(one => url('http', one, port))
    .join()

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

/** The values of templates/etcd.yaml. */
export const settingsValues = ({ cluster, member, phase, joining }: SettingsInput) => {
  const { config, version, token, walBase, clientPort, peerPort, metricsPort } = cluster.etcd
  const clientAddresses = withLoopback(bindable(member.address))
  const allowed = phase === 'plain' ? {} : allowedPeerNames(cluster)
  const peers = cluster.members.map(other => `${other.name}=${peerUrl(cluster, other, phase)}`)
  return {
    name: member.name,
    dataDirectory: dataDirectory(cluster, member),
    walDirectory: walBase ? walFilesDirectory(cluster, member) : '',
    listenClientUrls: clientSchemes(phase)
      .flatMap(scheme => clientAddresses.map(address => url(scheme, address, clientPort)))
      .join(),
    // Patroni replaces its endpoints with these URLs, so they include http while clients may use it.
    advertiseClientUrls: clientSchemes(phase)
      .map(scheme => url(scheme, member.address, clientPort))
      .join(),
    listenPeerUrl: url(peerScheme(phase), bindable(member.peerAddress), peerPort),
    advertisePeerUrl: peerUrl(cluster, member, phase),
    listenMetricsUrls: metricsUrls(
      cluster.monitoring.from.length ? member.address : '127.0.0.1',
      metricsPort,
    ),
    usesTls: phase !== 'plain',
    peerCommonName: allowed['allowed-cn']?.[0] ?? '',
    peerHostname: allowed['allowed-hostname']?.[0] ?? '',
    hasOwnPeerCrl: Boolean(config['peer-crl-file']),
    initialCluster: joining ? String(joining['initial-cluster'] ?? '') : peers.join(),
    token,
    needsPreVote: !supports(version, 'preVoteDefault'),
    needsGateway: !supports(version, 'gatewayWithConfigFile'),
  }
}

/** Consecutive keys of etcd.yaml, and the lines of the comment above them. */
type Group = { comment: string[]; values: Settings }

/** The JSON of the values is the key of the cache. */
const filledTemplate = memoize(values => template('etcd.yaml', JSON.parse(values)))

const groupsIn = memoize((text): Group[] => {
  const { isMap, parseDocument } = yaml()
  const document = parseDocument(text, { version: '1.1' })
  if (document.errors.length || !isMap(document.contents))
    throw failed('runbooks/templates/etcd.yaml does not result in a YAML mapping', {
      output: document.errors[0]?.message,
      state: 'no settings were written',
      next: 'correct the template, then run the same command again',
    })
  const groups: Group[] = []
  for (const { key, value } of document.contents.items) {
    // The file's header is an earlier paragraph above the first key.
    const comment = linesOf(key.commentBefore?.split('\n\n').at(-1)).map(line => line.trim())
    if (comment.length || !groups.length) groups.push({ comment, values: {} })
    groups.at(-1)!.values[String(key)] = value?.toJS(document)
  }
  return groups
})

const TLS_SECTIONS = ['client-transport-security', 'peer-transport-security']

/**
 * A member's settings for any style: the template, with `etcd.config` and `joining` merged over it.
 * A key of the template keeps its place. Other keys come last.
 * @throws Problem exit 1 if the template is invalid
 */
export const settingsGroups = (
  input: SettingsInput,
  defaults = filledTemplate(JSON.stringify(settingsValues(input))),
): Group[] => {
  const { cluster, joining = {} } = input
  const overrides: Settings = { ...cluster.etcd.config, ...joining }
  const merge = (key: string, value: unknown) => {
    if (!Object.hasOwn(overrides, key)) return value
    return TLS_SECTIONS.includes(key) ? { ...Object(value), ...Object(overrides[key]) } : overrides[key]
  }
  const groups = groupsIn(defaults).map(({ comment, values }) => ({
    comment,
    values: Object.fromEntries(Object.entries(values).map(([key, value]) => [key, merge(key, value)])),
  }))

  // A member without TLS has no TLS sections, also if the inventory adds keys to them.
  const taken = [...TLS_SECTIONS, ...groups.flatMap(({ values }) => Object.keys(values))]
  const others = (comment: string, settings: Settings): Group | [] => {
    const entries = Object.entries(settings).filter(([key]) => !taken.includes(key))
    return entries.length ? { comment: [comment], values: Object.fromEntries(entries) } : []
  }
  return [
    ...groups,
    others('Discovery. The members of a new cluster find each other with these keys.', joining),
    others('From the inventory.', cluster.etcd.config),
  ].flat()
}

/** The same settings as one mapping. */
export const wantedSettings = (input: SettingsInput): Settings =>
  Object.assign({}, ...settingsGroups(input).map(({ values }) => values))

/** etcd's own default for `quota-backend-bytes`. */
const DEFAULT_QUOTA = 2 * 1024 ** 3

/** A value of `quota-backend-bytes` in bytes. etcd reads 0 as the default, and a negative value as no limit. */
export const quotaLimit = (value: unknown): number =>
  Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value) || DEFAULT_QUOTA

/** Keys that etcd reads only if the data directory is empty (etcd docs, "Configuration options"). */
export const BOOTSTRAP_ONLY =
  /^(initial-(advertise-peer-urls|cluster|cluster-state|cluster-token)|discovery(-.*)?)$/
