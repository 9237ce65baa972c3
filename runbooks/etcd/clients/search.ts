import { type Problem, warning } from '../../../lib/errors/problem.ts'
import { lastLinesOf } from '../../../lib/ssh/last-lines.ts'
import { except, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf, listedFew } from '../../../lib/util/text.ts'
import { hostIn } from '../cluster/member-list.ts'
import { type ClusterState, inspectMember, type Member, serving } from '../cluster/state.ts'
import { isStalled } from '../cluster/writes.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'

// Which programs use the cluster, read from their keys. Patroni has NAMESPACE/SCOPE/{initialize,config,leader,members/NAME}.

const DEFAULT_NAMESPACE = '/service/'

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

/** `unread` is a warning if prefixes may be missing. */
type Prefixes = { patroni: string[]; kubernetes: string[]; apisix: string[]; unread?: Problem }

type Value = Partial<Record<'pause' | 'retry_timeout' | 'version' | 'role' | 'state', unknown>> & {
  api_url?: string
}

/** A client chooses its keys and values. Only a short, plain prefix becomes an argument or advice. */
export const isPlainPrefix = (prefix: string): boolean => /^\/[\p{L}\p{N}_.@+=~ /-]{0,199}$/u.test(prefix)

/** Ignores objects and arrays, which can be nested too deeply to print. */
const matching = (value: unknown, form: RegExp) =>
  typeof value === 'object' ? undefined : form.exec(String(value))?.[1]

/** The prefixes of Patroni clusters among these keys. `leader` expires during an outage, but `config` stays. */
const patroniPrefixes = (keys: string[]): string[] => {
  const all = new Set(keys)
  return [...all]
    .flatMap(key => /^(.*\/)initialize$/.exec(key)?.[1] ?? [])
    .filter(isPlainPrefix)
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

const notChecked = (message: string, printed: string[]) => {
  const error = printed.find(line => line.startsWith('Error: '))
  return warning(message, {
    kind: 'patroni-unread',
    ...(error
      ? { output: lastLinesOf(error, 1) }
      : { because: 'the read failed, or reached its limit of time or size' }),
    next: 'check Patroni yourself before a member stops: see “Patroni was not checked” in docs/patroni.md',
  })
}

/** The namespaces under `access`. */
export const listedNamespaces = ({ access = {} }: ClusterSpec) =>
  Object.values(access).flatMap(({ patroni }) => patroni ?? [])

/** A member for a search, if possible one that accepts the admin. The search could wait for ever on a hung disk. */
export const memberToSearch = async (state: ClusterState): Promise<Member | undefined> => {
  const [usable, rejecting] = await Promise.all([
    hostsWhere(serving(state), async member => !(await isStalled(member))),
    hostsWhere(serving(state), member => !member.unmanaged && member.output('etcdctl_error')),
  ])
  return except(usable, rejecting)[0] ?? usable[0]
}

/** Each namespace needs a request, and each script searches the database file again. */
const NAMESPACES_IN_SCRIPT = 200

/** The lines of `client_keys`. Any answer has a last line. */
export const readKeys = (member: Host): Promise<string[]> =>
  member.cluster.facts.derive(`keys ${member.name}`, async () => {
    const { etcdctl } = await inspectMember(member)
    const namespaces = [...new Set([DEFAULT_NAMESPACE, ...listedNamespaces(member.cluster)])]
    const search = async (part: string[]) =>
      linesOf(await member.output(sh`client_keys ${part.join('\n')} ${etcdctl}`))
    const parts = await inParts(
      member.cluster,
      ['searched', 'namespaces'],
      namespaces,
      search,
      NAMESPACES_IN_SCRIPT,
    )
    const incomplete = parts.find(lines => lines.at(-1) !== 'complete')
    return [...parts.filter(lines => lines !== incomplete).flat(), ...(incomplete ?? [])]
  })

/** The key prefixes of each program, such as `/service/main/` and `/registry/`. It is also fast in a large database. */
export const findPrefixes = async (member: Host): Promise<Prefixes> => {
  const keys = await readKeys(member)
  const prefixesBy = (form: RegExp) =>
    [...new Set(keys.flatMap(key => form.exec(key)?.[0] ?? []))].filter(isPlainPrefix)
  return {
    patroni: patroniPrefixes(keys),
    kubernetes: prefixesBy(/^.*\/(?=namespaces\/(default|kube-system)$)/),
    apisix: prefixesBy(/^\/apisix\/|^.*\/(?=plugin_metadata\/)/),
    unread:
      keys.at(-1) === 'complete'
        ? undefined
        : notChecked(`Cannot list the keys on ${member.name} to look for Patroni`, keys),
  }
}

/** The Patroni clusters in all namespaces. */
export const findPatroni = async (member: Host): Promise<PatroniSearch> => {
  const { etcdctl } = await inspectMember(member)
  const [keys, { patroni: prefixes, unread }] = await Promise.all([readKeys(member), findPrefixes(member)])
  const asked = prefixes.slice(0, MAX_CLUSTERS)
  const printed = asked.length ? await member.output(sh`patroni_values ${asked.join('\n')} ${etcdctl}`) : ''
  const answers = (printed ?? '').split('\n').map(valuesIn)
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
