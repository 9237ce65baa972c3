import { readFileSync } from 'node:fs'
import { usage } from '../../../lib/errors/problem.ts'
import { file } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import { Secret } from '../../../lib/util/secret.ts'
import { decodeText } from '../../../lib/util/typed-text.ts'
import { bootstrapToken, isDiscoveryDone } from '../cluster/bootstrap-token.ts'
import type { Member } from '../cluster/state.ts'
import type { Settings } from '../config/etcd-yaml.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { managedDirectory } from '../inventory/managed-directory.ts'
import { binary, bootstrapMarker, discoverySsl, ETCD_USER, sslDirectory } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'

// How the members of a new cluster find each other (etcd docs, "Clustering"). dns-srv.ts checks the DNS records.

/** The keys of `etcd.discoveryTls`, with their options for etcdctl. */
const TLS_FILES = [
  { key: 'ca', path: `${discoverySsl}/ca.crt`, option: 'cacert' },
  { key: 'certificate', path: `${discoverySsl}/tls.crt`, option: 'cert' },
  { key: 'key', path: `${discoverySsl}/tls.key`, option: 'key' },
] as const
/** A dry run creates no token. */
const PLACEHOLDER = 'created-before-the-first-start'

const tlsFiles = ({ etcd }: ClusterSpec) => TLS_FILES.filter(({ key }) => etcd.discoveryTls?.[key])

/** Reads the files of `etcd.discoveryTls` on this machine. @throws Problem exit 2 */
export const readDiscoveryTls = (cluster: ClusterSpec) =>
  tlsFiles(cluster).map(({ key, path }) => {
    try {
      const local = cluster.etcd.discoveryTls![key]!
      return { key, path, text: decodeText(readFileSync(local), local) }
    } catch (error) {
      throw usage(`etcd.discoveryTls.${key} cannot be read: ${(error as Error).message}`, {
        next: "correct the path in the inventory. A relative path starts in the inventory's folder",
      })
    }
  })

/** The files of `etcd.discoveryTls` on a member. Only the etcd user can read the key. */
export const discoveryCertificates = ({ cluster }: Host): Resource[] => [
  managedDirectory(sslDirectory),
  managedDirectory(discoverySsl),
  ...readDiscoveryTls(cluster).map(({ key, path, text }) =>
    file(path, key === 'key' ? new Secret(text) : text, {
      marker: '-----BEGIN',
      ...(key === 'key' && { owner: ETCD_USER }),
    }),
  ),
]

/** The settings that replace `initial-cluster` for a first start. Undefined if the member gets the static list. */
export const discoverySettings = ({ cluster, hasWal }: Member): Settings | undefined => {
  const { etcd } = cluster
  if (etcd.discovery === 'static' || hasWal) return
  if (etcd.discovery === 'srv')
    return {
      'discovery-srv': etcd.discoveryDomain,
      ...(etcd.discoverySrvName && { 'discovery-srv-name': etcd.discoverySrvName }),
    }
  // A token works only once, so a member that starts late gets the static list.
  if (isDiscoveryDone(cluster)) return
  const endpoints = etcd.discoveryEndpoints
  if (!endpoints.length)
    return {
      discovery: bootstrapToken(cluster) ?? `${etcd.discoveryUrl}/${PLACEHOLDER}`,
      // Before 3.6, a surplus member would become a proxy and report that it is ready.
      ...(!supports(etcd.version, 'v3Discovery') && { 'discovery-fallback': 'exit' }),
    }
  const token = bootstrapToken(cluster) ?? PLACEHOLDER
  const secure = endpoints.some(url => url.startsWith('https:')) && {
    'insecure-transport': false,
    ...Object.fromEntries(tlsFiles(cluster).map(({ option, path }) => [option, path])),
  }
  // These settings are nested in etcd.yaml, and flat as flags.
  if (etcd.style === 'file')
    return { 'discovery-config': { token, client: { endpoints, ...(secure && { secure }) } } }
  return Object.fromEntries(
    Object.entries({ token, endpoints, ...secure }).map(([name, value]) => [`discovery-${name}`, value]),
  )
}

/**
 * A script that creates a token at the discovery service, and stores it in the host's bootstrap marker file.
 * The cluster's size is registered first, so a stored token is always complete.
 */
export const requestToken = (host: Host): Script => {
  const { cluster } = host
  const { discoveryUrl = '', discoveryEndpoints } = cluster.etcd
  const [marker, size] = [bootstrapMarker(cluster, host), cluster.members.length]
  if (discoveryEndpoints.length) {
    const tls = tlsFiles(cluster).map(({ option, path }) => `--${option}=${path}`)
    const etcdctl = [
      binary(cluster, 'etcdctl'),
      '--command-timeout=10s',
      `--endpoints=${discoveryEndpoints}`,
      ...tls,
    ]
    return sh`
      discovery_token=$(random_token)
      ${etcdctl} put "/_etcd/registry/$discovery_token/_config/size" ${size} >&2 || die 'no token from the registry'
      write_bootstrap_marker ${marker} "$discovery_token"`
  }
  if (new URL(discoveryUrl).pathname.startsWith('/v2/keys/'))
    return sh`
      discovery_token=${discoveryUrl}/$(random_token)
      curl -fsS -m 20 -X PUT -d ${`value=${size}`} -o /dev/null "$discovery_token/_config/size" ||
        die ${`${discoveryUrl} did not accept a token. It must be a /v2/keys URL of an etcd with enable-v2`}
      write_bootstrap_marker ${marker} "$discovery_token"`
  const request = `${discoveryUrl}/new?size=${size}`
  return sh`
    discovery_token=$(curl -fsS -m 20 ${request}) || die ${`no token from ${request}`}
    require_token_url "$discovery_token" ${discoveryUrl}
    write_bootstrap_marker ${marker} "$discovery_token"`
}
