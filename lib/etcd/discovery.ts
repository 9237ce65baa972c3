import { readFileSync } from 'node:fs'
import { type Action, allAtOnce, type Command, command, type Resource } from '../hosts/actions.ts'
import { directory, file } from '../hosts/files.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { binary, bootstrapMarker, ETCD_USER, logDirectory, sslDirectory, UNIT } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { usage } from '../show/problem.ts'
import type { Settings } from './config.ts'
import { hasLog, hasProcess, isForming, status } from './member.ts'

// How members of a new cluster find each other at a discovery service. By DNS: dns-records.ts.

const FOLDER = `${sslDirectory}/discovery`
/** A part of `etcd.discoveryTls`, its file on members, and etcdctl's option for it. */
const PARTS = [
  ['ca', 'ca.crt', 'cacert'],
  ['certificate', 'tls.crt', 'cert'],
  ['key', 'tls.key', 'key'],
] as const

const given = ({ discoveryTls = {} }: Cluster['etcd']) =>
  PARTS.flatMap(([part, name, option]) => {
    const local = discoveryTls[part]
    return local ? [{ part, local, option, path: `${FOLDER}/${name}` }] : []
  })

/** What members show the registry; only etcd can read the key. */
export const registryFiles = ({ cluster }: Host): Resource[] => [
  directory(sslDirectory),
  directory(FOLDER),
  ...given(cluster.etcd).map(({ part, local, path }) =>
    file(path, readFileSync(local, 'utf8'), {
      marker: '-----BEGIN',
      ...(part === 'key' && { owner: ETCD_USER, mode: '0600', secret: true }),
    }),
  ),
]

/** That these files can be read. @throws Problem exit 2, before any host is contacted */
export const checkRegistryFiles = ({ etcd }: Cluster): void => {
  for (const { part, local } of given(etcd))
    try {
      readFileSync(local)
    } catch (error) {
      throw usage(`etcd.discoveryTls.${part} can't be read: ${(error as Error).message}`, {
        next: 'correct the path in the inventory; relative is beside it',
      })
    }
}

/** Stands in a dry run for a token that is only made when it is needed. */
export const NO_TOKEN_YET = 'made-just-before-the-first-start'

/** Whether the members have found each other: whoever has a log knows them all. */
const hasBegun = ({ members }: LiveCluster): boolean => members.some(hasLog)

/** etcd derives the cluster ID from the token, so each bootstrap adds its own time to `etcd.token`. */
export const bootstrapToken = ({ etcd }: LiveCluster): string =>
  `${etcd.token}.bootstrap-${new Date().toISOString().replace(/[-:.]/g, '')}`
export const BOOTSTRAP_SUFFIX = /\.bootstrap-\d{8}T\d{9}Z$/

/** The token in a member's mark. */
export const tokenOn = (host: Host): string | undefined => {
  const { cluster } = host
  const token = (isForming(host) && host.text(bootstrapMarker(cluster, host))?.split('\n')[0]) || ''
  // The inventory may have switched to a discovery service after a failed first start.
  const isUnusable = cluster.etcd.discovery === 'token' && BOOTSTRAP_SUFFIX.test(token) && !hasBegun(cluster)
  return isUnusable ? undefined : token || undefined
}

/**
 * The token of a cluster that is forming. It is made on the first member, whose mark counts until the cluster has begun:
 * another's may be of an earlier try. From then on all marks say the same, and the first member may be out of reach.
 */
export const tokenOf = (cluster: LiveCluster): string | undefined =>
  (hasBegun(cluster) ? cluster.members : cluster.members.slice(0, 1)).map(tokenOn).find(Boolean)

/**
 * What a member's settings say instead of `initial-cluster` until it has a log, or undefined: etcd reads either only once,
 * and wants just one of them (etcd docs, "Clustering"). A member that is late to a cluster which a token brought together
 * is told the members like any other, because the token is used up by then.
 */
export const discoveryKeys = (host: Host): Settings | undefined => {
  const { cluster } = host
  const { etcd } = cluster
  if (etcd.discovery === 'static' || hasLog(host)) return undefined
  if (etcd.discovery === 'srv')
    return {
      'discovery-srv': etcd.discoveryDomain,
      ...(etcd.discoverySrvName && { 'discovery-srv-name': etcd.discoverySrvName }),
    }
  if (hasBegun(cluster)) return undefined
  const endpoints = etcd.discoveryEndpoints
  const token = tokenOf(cluster)
  if (!endpoints.length)
    return {
      discovery: token ?? `${etcd.discoveryUrl}/${NO_TOKEN_YET}`,
      // Else a member that comes too many serves as a proxy and calls that ready; 3.6 knows nothing else.
      ...(!supports(etcd.version, 'v3Discovery') && { 'discovery-fallback': 'exit' }),
    }
  const registry = { token: token ?? NO_TOKEN_YET, endpoints }
  const secure = endpoints.some(one => one.startsWith('https:')) && {
    'insecure-transport': false,
    ...Object.fromEntries(given(etcd).map(({ option, path }) => [option, path])),
  }
  // etcd's file has these in sections of their own, which its flags don't have.
  if (etcd.style === 'file')
    return { 'discovery-config': { token: registry.token, client: { endpoints, ...(secure && { secure }) } } }
  return Object.fromEntries(
    Object.entries({ ...registry, ...secure }).map(([name, value]) => [`discovery-${name}`, value]),
  )
}

/**
 * A discovery token for a cluster that does not exist yet, made by the first member and kept in the mark beside its data
 * directory, so that an interrupted run goes on with it; the mark goes once the cluster has formed, and the token with
 * it. While nobody has a log, a member that has given up has used the token up: it can't register a second time. Then
 * those that still wait are stopped, and there is a new one for all.
 */
export const makeToken = (cluster: LiveCluster, limited: Host[]): Action[] => {
  const { members } = cluster
  const [first] = members
  if (!first || limited.length < members.length) return []
  if (members.map(host => host.lost || hasLog(host) || status(host)).some(Boolean)) return []
  const before = tokenOf(cluster)
  const hasGivenUp = (host: Host) => {
    const { ActiveState = '', NRestarts } = host.unit(UNIT)
    return (!hasProcess(host) && /^(failed|activating)$/.test(ActiveState)) || Number(NRestarts ?? 0) > 0
  }
  if (before && !members.some(hasGivenUp)) return []
  const what = `discovery token for ${members.length} members`
  return allAtOnce(
    before ? `Make another ${what}: the last was used up before the cluster formed` : `Make a ${what}`,
    before ? members : [first],
    host => [
      ...(before && host === first ? [command('mark_bootstrap', bootstrapMarker(cluster, first))] : []),
      ...(before ? [command('stop_unjoined', logDirectory(cluster, host), UNIT)] : []),
      ...(host === first ? [tokenFor(first)] : []),
    ],
    {
      timeout: 90,
      onFailure: {
        state: 'nothing was started',
        next: `see on ${first.name} whether the discovery service answers, then run the same command again`,
      },
    },
  )
}

const tokenFor = (first: Host): Command => {
  const { cluster } = first
  const { discoveryUrl = '', discoveryEndpoints } = cluster.etcd
  const words = [bootstrapMarker(cluster, first), String(cluster.members.length)]
  if (discoveryEndpoints.length)
    return command(
      'token_of_etcd',
      ...words,
      binary(cluster, 'etcdctl'),
      '--command-timeout=10s',
      `--endpoints=${discoveryEndpoints.join()}`,
      ...given(cluster.etcd).map(({ option, path }) => `--${option}=${path}`),
    )
  // An etcd that is the registry itself has the keys below /v2/keys (etcd docs, "Discovery service protocol").
  const isEtcd = new URL(discoveryUrl).pathname.startsWith('/v2/keys/')
  return command(isEtcd ? 'token_of_directory' : 'token_of_service', ...words, discoveryUrl)
}
