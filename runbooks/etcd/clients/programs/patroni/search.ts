import { posix } from 'node:path'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { attempt } from '../../../../../lib/util/functions.ts'
import { linesOf, listedFew } from '../../../../../lib/util/text.ts'
import { hostIn } from '../../../cluster/member-list.ts'
import { inspect, inspectMember } from '../../../cluster/state.ts'
import { type Access, type ClusterSpec, nodeSpecs } from '../../../inventory/cluster.ts'
import { namesOf } from '../../nodes/endpoints.ts'
import { findPrefixes, memberToSearch, notChecked, readKeys } from '../../search.ts'
import { leadsTo, type Namespace } from '../namespace.ts'

// Finds Patroni by its keys: NAMESPACE/SCOPE/{initialize,config,leader,members/NAME}.

/** A client can make up any number of clusters. */
const MAX_CLUSTERS = 200

/** One PostgreSQL cluster. */
export type Patroni = {
  /** Namespace and scope: `/service/main/`. */
  prefix: string
  isPaused: boolean
  hasLeader: boolean
  /** Seconds. */
  retryTimeout: number
  /** The nodes that have reached etcd within Patroni's `ttl`. */
  nodes: { address: string; version: string; isPaused: boolean; role: 'primary' | 'replica' | 'stopped' }[]
}

/** `unread` is a warning if clusters may be missing. */
export type PatroniSearch = { clusters: Patroni[]; unread?: Problem }

type Value = Partial<Record<'pause' | 'retry_timeout' | 'version' | 'role' | 'state', unknown>> & {
  api_url?: string
}

/** Ignores objects and arrays, which can be nested too deeply to print. */
const matching = (value: unknown, form: RegExp) =>
  typeof value === 'object' ? undefined : form.exec(String(value))?.[1]

/** The prefixes of Patroni clusters among these keys. `leader` expires during an outage, but `config` stays. */
const patroniPrefixes = (keys: string[]): string[] => {
  const all = new Set(keys)
  return [...all]
    .flatMap(key => /^(.*\/)initialize$/.exec(key)?.[1] ?? [])
    .filter(prefix => all.has(`${prefix}config`) || all.has(`${prefix}leader`))
}

/** The values of an answer of `etcdctl get`. Undefined if it is missing or incomplete. */
const valuesIn = (json = ''): (Value | undefined)[] | undefined =>
  attempt(() => {
    const { kvs = [], more }: { kvs?: { value?: string }[]; more?: boolean } = JSON.parse(json)
    if (more) return undefined
    return kvs.map(({ value = '' }) => attempt(() => JSON.parse(Buffer.from(value, 'base64').toString())))
  })

/** A Patroni that exits reports `stopped`. In a pause, that state can also be of PostgreSQL alone. */
const roleOf = ({ role, state, pause }: Value = {}): Patroni['nodes'][number]['role'] => {
  if (state === 'stopped' && pause !== true) return 'stopped'
  return matching(role, /^(primary|master|standby.leader)$/) ? 'primary' : 'replica'
}

const parseNode = (node?: Value) => ({
  address: attempt(() => hostIn(node?.api_url ?? '')) ?? '',
  version: matching(node?.version, /^(\d{1,5}\.\d[\w.]{0,20})/) ?? 'of unknown version',
  isPaused: node?.pause === true,
  role: roleOf(node ?? undefined),
})

export const NAMESPACE: Namespace = {
  key: 'patroni',
  title: 'Patroni',
  file: 'patroni.yml',
  harm: 'a node that restarts with another namespace or scope becomes a second primary, and PostgreSQL loses rows',
  prefixesIn: patroniPrefixes,
  // Citus adds a group to the scope.
  namespacesOf: prefix =>
    [/^(\/.+\/)[^/]+\/\d+\/$/.exec(prefix)?.[1] ?? [], posix.join(prefix, '../')].flat(),
}

/** Whether a client with this entry works with the keys below `prefix`. */
export const isClientOf = (cluster: ClusterSpec, access: Access, prefix: string): boolean =>
  leadsTo(cluster, access, NAMESPACE, prefix)

/** Like `isClientOf`. If several clients share a whole namespace, a cluster that runs only on another client's nodes is not counted. */
export const belongsTo = (cluster: ClusterSpec, access: Access, { prefix, nodes }: Patroni): boolean => {
  const nodesOn = (client: Access) => {
    const names = nodeSpecs(cluster, client).flatMap(namesOf)
    return nodes.filter(({ address }) => names.includes(address)).length
  }
  const hasAllNodes = (other: Access) => isClientOf(cluster, other, prefix) && nodesOn(other) === nodes.length
  if (!isClientOf(cluster, access, prefix)) return false
  return !nodes.length || nodesOn(access) > 0 || !Object.values(cluster.access ?? {}).some(hasAllNodes)
}

/** Whether a failed request can demote the primary. A pause counts once every node has confirmed it. */
export const canDemote = ({ isPaused, hasLeader, nodes }: Patroni): boolean =>
  (hasLeader || nodes.length > 0) && !(isPaused && nodes.every(node => node.isPaused))

/** The Patroni clusters in all namespaces. */
export const findPatroni = async (member: Host): Promise<PatroniSearch> => {
  const { etcdctl } = await inspectMember(member)
  const [keys, { prefixes, unread }] = await Promise.all([
    readKeys(member),
    findPrefixes(member, patroniPrefixes),
  ])
  const asked = prefixes.slice(0, MAX_CLUSTERS)
  const printed = asked.length ? await member.output(sh`patroni_values ${asked.join('\n')} ${etcdctl}`) : ''
  const answers = printed.split('\n').map(valuesIn)
  const clusters = asked.flatMap((prefix, at) => {
    const [configs, nodes] = answers.slice(2 * at)
    if (!configs || !nodes) return []
    return {
      prefix,
      isPaused: configs[0]?.pause === true,
      hasLeader: keys.includes(`${prefix}leader`),
      retryTimeout: Number(matching(configs[0]?.retry_timeout, /^(\d+)/) ?? 10),
      nodes: nodes.map(parseNode),
    }
  })
  const missing = prefixes.filter(prefix => !clusters.some(patroni => patroni.prefix === prefix))
  if (unread || !missing.length) return { clusters, unread }
  return {
    clusters,
    unread: notChecked(`Cannot read the state of Patroni (${listedFew(missing)})`, linesOf(printed)),
  }
}

/** Finds nothing while no member serves. */
export const searchCluster = async (cluster: Cluster): Promise<PatroniSearch> => {
  const member = await memberToSearch(await inspect(cluster))
  return member ? findPatroni(member) : { clusters: [] }
}
