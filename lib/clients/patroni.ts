import { hostIn } from '../cluster/member-list.ts'
import { type ClusterState, serving } from '../cluster/state.ts'
import type { Host } from '../core/host.ts'
import { sh } from '../core/script.ts'
import { type Problem, refused, warning } from '../errors/problem.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { isAtLeast, supports } from '../inventory/releases.ts'
import { attempt } from '../util/functions.ts'
import { linesOf, listed } from '../util/text.ts'
import { isAuthEnabled } from './users.ts'

// The state of Patroni, read from its keys: NAMESPACE/SCOPE/{initialize,config,leader,members/NAME}.

const DEFAULT_NAMESPACE = '/service/'

/** The first release of each series that logs in again to renew its lease (Patroni #3580). */
const TOKEN_FIX = ['3.3.9', '4.0.8', '4.1.1']

/** One PostgreSQL cluster. */
export type Patroni = {
  /** Namespace and scope: `/service/main/`. */
  prefix: string
  isPaused: boolean
  hasLeader: boolean
  /** The nodes that have reached etcd within Patroni's `ttl`. */
  nodes: { name: string; address: string; version: string; isPaused: boolean }[]
}

/** The prefixes of Patroni clusters among these keys. `leader` expires during an outage, but `config` stays. */
export const patroniPrefixes = (keys: string[]): string[] => {
  const all = new Set(keys)
  return [...all]
    .flatMap(key => /^(.*\/)initialize$/.exec(key)?.[1] ?? [])
    .filter(prefix => all.has(`${prefix}config`) || all.has(`${prefix}leader`))
}

/** @throws Problem exit 1 if etcd does not answer */
export const readPatroni = async (member: Host, prefix: string): Promise<Patroni> => {
  const json = await member.output(sh`etcdctl get --prefix ${prefix} -w json || read_failed etcdctl`)
  const { kvs = [] }: { kvs?: { key: string; value?: string }[] } = JSON.parse(json!)
  const decode = (base64 = '') => Buffer.from(base64, 'base64').toString()
  const values = new Map<string, { pause?: unknown; version?: string; api_url?: string } | undefined>(
    kvs.map(({ key, value }) => [decode(key).slice(prefix.length), attempt(() => JSON.parse(decode(value)))]),
  )
  return {
    prefix,
    isPaused: values.get('config')?.pause === true,
    hasLeader: values.has('leader'),
    nodes: [...values].flatMap(([key, node]) => {
      const [, name] = /^members\/(.+)/.exec(key) ?? []
      const address = attempt(() => hostIn(node?.api_url ?? '')) ?? ''
      return name
        ? { name, address, version: node?.version ?? 'of unknown version', isPaused: node?.pause === true }
        : []
    }),
  }
}

const listedNamespaces = ({ access = {} }: ClusterSpec) =>
  Object.values(access).flatMap(({ patroni }) => patroni ?? [])

/** Reads only the inventory's namespaces and the default, so it is fast in a large database. Undefined if that fails. */
export const patroniInKnownNamespaces = async (member: Host): Promise<Patroni[] | undefined> => {
  const namespaces = listedNamespaces(member.cluster)
  const keys = await member.output(sh`keys_below ${[...new Set([DEFAULT_NAMESPACE, ...namespaces])]}`)
  if (keys === undefined) return
  return Promise.all(patroniPrefixes(linesOf(keys)).map(prefix => readPatroni(member, prefix)))
}

/** Whether a failed request can demote the primary. A pause counts once every node has confirmed it. */
export const canDemote = ({ isPaused, hasLeader, nodes }: Patroni): boolean =>
  (hasLeader || nodes.length > 0) && !(isPaused && nodes.every(node => node.isPaused))

/** The advice to pause these clusters, as the end of `next`. */
export const pauseAdvice = (clusters: Patroni[]): string =>
  `PostgreSQL stays writable during the pause, but has no automatic failover. On a node of ${clusters.map(({ prefix }) => prefix).join(', and of ')}:
patronictl pause --wait`

const outdatedNodes = ({ nodes }: Patroni) => nodes.filter(({ version }) => !isAtLeast(version, TOKEN_FIX))

/** `Patroni 3.0.2 (/service/main/)` */
const describeOutdated = (patroni: Patroni) =>
  `Patroni ${listed([...new Set(outdatedNodes(patroni).map(({ version }) => version))])} (${patroni.prefix})`

/** The planned or running etcd version that needs a token to renew a lease, if any. */
const strictVersion = (state: ClusterState) =>
  [state.etcd.version, ...serving(state).map(({ status }) => status!.version)].find(version =>
    supports(version, 'authenticatedKeepAlive'),
  )

const UPGRADE = `upgrade Patroni (fixed in ${listed(TOKEN_FIX)})`

/** A warning for a cluster where authentication is on, or is about to be switched on. */
export const outdatedPatroni = (
  state: ClusterState,
  clients: { patroni?: Patroni }[],
): Problem | undefined => {
  const version = strictVersion(state)
  const outdated = clients
    .flatMap(({ patroni }) => patroni ?? [])
    .filter(patroni => outdatedNodes(patroni).length)
  if (!version || !outdated.length) return
  return warning(
    `With authentication on, ${listed(outdated.map(describeOutdated))} can demote PostgreSQL when a member with etcd ${version} restarts`,
    { next: `${UPGRADE}. Until then, pause Patroni before you restart or reboot a member` },
  )
}

/** Refuses to stop serving members if Patroni would not survive the loss of its token. `allowDowntime` only warns. */
export const demotionRisk = async (
  state: ClusterState,
  allowDowntime: boolean,
): Promise<Problem | undefined> => {
  const [member] = serving(state)
  const version = strictVersion(state)
  if (!member || !version || !(await isAuthEnabled(member))) return
  const clusters = await patroniInKnownNamespaces(member)
  // The restart may be the cure for a cluster that cannot answer.
  if (!clusters) return warning(`Cannot list the keys on ${member.name} to check the version of Patroni`)
  const atRisk = clusters.filter(patroni => canDemote(patroni) && outdatedNodes(patroni).length)
  if (!atRisk.length) return
  const message = `${listed(atRisk.map(describeOutdated))} can demote PostgreSQL when a member stops`
  if (allowDowntime) return warning(message)
  return refused(message, {
    because: `etcd ${version} needs a valid token to renew a lease. The next member may reject the token, and this Patroni does not log in again`,
    state: 'this step has not stopped a member',
    next: `${UPGRADE}, accept a demotion with --allow-downtime, or pause Patroni.
${pauseAdvice(atRisk)}
Then run the same command again. Afterwards, when patronictl list shows a leader:
patronictl resume --wait`,
  })
}

/** A line for the question before a restore. The cluster may be down, so only the inventory is read. */
export const restoreDemotes = (cluster: ClusterSpec): string | false =>
  listedNamespaces(cluster).length > 0 &&
  'If the restored data has authentication on, PostgreSQL becomes read-only until you restart Patroni.'

/** A warning after a restore, which resets the raft index. etcd waits for the index in a token before it checks the token. */
export const staleTokens = async (member: Host): Promise<Problem | undefined> => {
  if (!listedNamespaces(member.cluster).length || !(await isAuthEnabled(member))) return
  return warning('Restart Patroni now, or PostgreSQL stays read-only', {
    because: 'etcd does not answer requests with a token from before the restore',
    next: 'on each PostgreSQL node, the last primary first:\nsystemctl restart patroni',
  })
}
