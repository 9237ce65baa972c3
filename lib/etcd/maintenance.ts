import {
  type Action,
  allAtOnce,
  command,
  type Gate,
  oneByOne,
  type Rule,
  type Told,
  table,
} from '../hosts/actions.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { dataDirectory } from '../inventory/paths.ts'
import { commandLine } from '../show/commands.ts'
import { failed, refused } from '../show/problem.ts'
import { ago, bytes, linesOf } from '../show/text.ts'
import { etcdctl, type Status, serving, status } from './member.ts'
import { memberGate, neededByOthers } from './rolling-restart.ts'
import { isStalled } from './writes.ts'

const MB = 1_000_000
/** Seconds for what rewrites a whole database. */
const LONG = 900
/** Entries behind the others; a member that catches up must not be the one that is left. */
const BEHIND = 5000

const patiently = (host: Host, ...words: string[]) => etcdctl(host, `--command-timeout=${LONG}s`, ...words)

/** Somebody is about to serve nobody for a while, so all others must. */
export const takesPart: Rule = host => {
  const own = status(host)
  const refuse = (what: string, next: string) =>
    refused(`${host.name} ${what}; this needs every member`, { next })
  if (!own) return refuse('does not serve', 'zx runbooks/status.ts shows why')
  if (own.isLearner) return refuse('is a learner', 'zx runbooks/11-members.ts lets it vote')
  if (isStalled(host)) return refuse('cannot commit writes', 'zx runbooks/status.ts')
  const front = Math.max(...host.cluster.members.map(other => status(other)?.applied ?? 0))
  if (front - own.applied > BEHIND)
    return refuse(
      `is ${front - own.applied} entries behind`,
      'wait until it has caught up, then run this again',
    )
}

/** There must be room for the database once more beside itself. */
export const hasRoomForCopy: Rule = host => {
  const said = host.output(`df --output=avail -B1 ${commandLine([dataDirectory(host.cluster, host)])}`)
  const free = Number(said?.split('\n').at(-1))
  const used = status(host)?.used ?? 0
  if (!isWorthIt(host) || !(free < used)) return
  return refused(
    `${bytes(free)} are free on ${host.name}, and a smaller copy of its database needs ${bytes(used)}`,
    {
      next: `df -h ${dataDirectory(host.cluster, host)}   # on ${host.name}; make room there`,
    },
  )
}

/** The alarms that the cluster has raised, a line each. */
export const raisedAlarms = (cluster: LiveCluster): string[] => {
  const [host] = serving(cluster)
  return linesOf(host?.output(commandLine(etcdctl(host, 'alarm', 'list')))).filter(line =>
    line.includes('alarm:'),
  )
}

/** It has run full: it takes no writes any more, and only says so when asked. */
export const isFull = (cluster: LiveCluster): boolean =>
  raisedAlarms(cluster).some(alarm => alarm.includes('NOSPACE'))

/** Near its quota with a fifth of the file free, or 200 MB and half of it: else a pause costs more than it gains. */
export const hasAir = ({ size, used, quota }: Pick<Status, 'size' | 'used' | 'quota'>): boolean => {
  const free = size - used
  return (size > 0.8 * quota && free > 0.2 * size) || (free > 200 * MB && free > 0.5 * size)
}

/** What defragmenting a member came to, which its host remembers until it boots. */
const RESULT = '/run/etcd-runbooks/defragmented'
const resultOn = (host: Host) => {
  const [before = 0, after = 0, ms = 0, compacted = 0] = (host.text(RESULT) ?? '').split(' ').map(Number)
  return { before, after, ms, compacted }
}

/** Once the cluster is full, each once after a compaction: etcd counts what that has freed only when it writes again. */
const isWorthIt = (host: Host): boolean => {
  const own = status(host)
  const { compacted } = resultOn(host)
  if (!own) return false
  return isFull(host.cluster) ? own.compacted !== compacted || own.used < 0.9 * own.size : hasAir(own)
}

/** What one member does for all. */
const byOne = ({ members }: LiveCluster, title: string, ...words: string[]): Action[] =>
  allAtOnce(title, members.slice(0, 1), host => [command('must', title, ...patiently(host, ...words))], {
    timeout: LONG + 60,
  })

/** Whoever reads older revisions loses them, so only when nobody can write any more. */
export const compact = (cluster: LiveCluster): Action[] => {
  const { revision = 0, compacted = 0 } = status(cluster.members[0]!) ?? {}
  return isFull(cluster) && compacted < revision
    ? byOne(cluster, `Compact all revisions before ${revision}`, 'compact', String(revision), '--physical')
    : []
}

/** Where clients reach a member by a load balancer: how they are sent elsewhere, and back again. */
type Balancing = { away: (member: Host) => Action[]; back: (member: Host) => Action[] }

/** One member at a time, out of the load balancers meanwhile, the leader last after handing over. */
export const defragment = (
  { members }: LiveCluster,
  options: { allowDowntime?: boolean },
  { away, back }: Balancing,
): Action[] => {
  const gate: Gate = {
    ...memberGate(members[0]!.cluster, options),
    verb: 'Defragment',
    files: [],
    restart: [],
    question: hosts => `Defragment ${hosts.map(({ name }) => name).join(', ')}, one at a time?`,
    blocked: host => neededByOthers(host, options.allowDowntime, `Not defragmenting ${host.name}`),
  }
  const commands = (host: Host) => [
    command(
      'defragment',
      RESULT,
      String(status(host)?.compacted),
      `${dataDirectory(host.cluster, host)}/member/snap/db`,
      ...patiently(host, 'defrag'),
    ),
  ]
  const actions = oneByOne(gate, members.filter(isWorthIt), commands, { timeout: LONG + 60 })
  const [next] = actions[0]?.on ?? []
  return [
    ...members.filter(host => host !== next).flatMap(back),
    ...actions.flatMap(action => [...away(action.on[0]!), action]),
  ]
}

/** Clients may write again. */
export const disarm = (cluster: LiveCluster): Action[] => {
  if (!isFull(cluster)) return []
  const isEarly = compact(cluster).length > 0 || cluster.members.some(isWorthIt)
  const hasRoom = ({ size, quota }: { size: number; quota: number }) => size < 0.9 * quota
  if (isEarly || cluster.members.every(host => hasRoom(status(host) ?? { size: 0, quota: 1 })))
    return byOne(cluster, 'Disarm the alarm: there is room again', 'alarm', 'disarm')
  throw failed('The database is still full: all of it is in use', {
    state: 'reads are served, writes are refused; deleting keys is allowed',
    next: 'delete keys and run this again; or raise quota-backend-bytes under etcd.config, and then zx runbooks/04-cluster.ts',
  })
}

/** How large each database is, and what was won. */
export const sizes = (hosts: Host[]): Told[] => [
  table(
    ['member', 'db', 'in use', 'quota', 'last defragmented'],
    hosts.map(host => {
      const { size = 0, used = 0, quota = 0 } = status(host) ?? {}
      const { before, after, ms } = resultOn(host)
      const at = host.file(RESULT)?.modified
      const age = at && Date.now() / 1000 - at
      return [
        host.name,
        bytes(size),
        `${Math.round((100 * used) / (size || 1))} %`,
        bytes(quota),
        age === undefined
          ? '–'
          : `${ago(Math.max(0, age))}: ${bytes(before - after)} less, busy for ${(ms / 1000).toFixed(1)} s`,
      ]
    }),
    ['quota'],
  ),
]
