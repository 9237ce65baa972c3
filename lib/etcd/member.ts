import { isUnproven } from '../hosts/actions.ts'
import { attempt, type Host, type LiveCluster, remembered } from '../hosts/host.ts'
import type { Host as Target } from '../inventory/cluster.ts'
import { bracket, url } from '../inventory/formats.ts'
import * as paths from '../inventory/paths.ts'
import { commandLine } from '../show/commands.ts'
import { askFound, foundOn } from './found.ts'

const { bootstrapMarker, dataDirectory, UNIT } = paths

/** systemd calls etcd active once it has joined a cluster with quorum. */
export const isUp = (host: Host): boolean => host.unit(UNIT).ActiveState === 'active'
/** A process is there; between two tries systemd calls the unit activating, and there is none. */
export const hasProcess = (host: Host): boolean => {
  const { ActiveState = 'inactive', SubState } = host.unit(UNIT)
  return !['inactive', 'failed'].includes(ActiveState) && SubState !== 'auto-restart'
}
/** Down, and not because a roll was cut off there: that one is for the gate. */
export const isDown = (host: Host): boolean => !isUp(host) && !isUnproven(host, UNIT)

export const isInstalled = (host: Host): boolean =>
  /[1357]/.test(host.file(paths.binary(host.cluster, 'etcd'))?.mode ?? '')
export const hasData = (host: Host): boolean =>
  host.file(`${dataDirectory(host.cluster, host)}/member`) !== undefined

/** It has a write-ahead log: it knows its cluster. One that still looks for others has only the rest. */
export const hasLog = (host: Host): boolean => host.file(paths.logDirectory(host.cluster, host)) !== undefined

/** Its cluster has not formed yet, so nobody needs its data. */
export const isForming = (host: Host): boolean => host.file(formingMark(host)) !== undefined
export const formingMark = (host: Host): string => bootstrapMarker(host.cluster, host)

/** It has data that somebody needs. */
export const lives = (host: Host): boolean => (hasData(host) || isUp(host)) && !isForming(host)

/** What etcd says of itself, by its metrics; undefined while it has no leader, and so serves nobody. */
export const status = (host: Host): Status | undefined => {
  if (foundOn(host)) return statusAsFound(host)
  const list = etcdctl(host, ...MEMBER_LIST)
  const page = host.output(commandLine(['member_status', String(host.cluster.etcd.metricsPort), ...list]))
  return page === undefined ? undefined : readPage(page)
}

const readPage = remembered(page => {
  const lines = page.split('\n')
  const all = (key: string) =>
    lines.flatMap(line => (line.startsWith(`${key} `) ? [line.slice(key.length + 1)] : []))
  const [id = ''] = all('id')
  const [version = ''] = all('version')
  const number = (key: string) => Number(all(key)[0])
  return number('hasLeader') === 1
    ? {
        id,
        version,
        isLeader: number('isLeader') === 1,
        /** It has no vote yet. */
        isLearner: number('isLearner') === 1,
        applied: number('applied'),
        revision: number('revision'),
        /** What it has forgotten the history of. */
        compacted: number('compacted'),
        /** Another one after each change of users and roles. */
        authRevision: number('authRevision'),
        /** Bytes of the database file, how many of them hold something, and how many it may have. */
        size: number('size'),
        used: number('used'),
        quota: number('quota'),
        /** Ids of the members it hears from. */
        links: all('link'),
        /** Who belongs to its cluster, by the one that leads it. */
        list: readList(page),
      }
    : undefined
})
export type Status = NonNullable<ReturnType<typeof readPage>>

/** The same of one that somebody else has set up. It tells clients nothing of whom it hears from, so that is everybody. */
const statusAsFound = (host: Host): Status | undefined => {
  const ask = (...words: string[]) => commandLine(etcdctl(host, ...words, '-w', 'json'))
  const said = host.output(`${ask('endpoint', 'status')} && ${ask('member', 'list')}`) ?? ''
  const [own] = attempt(() => readStatuses(answerOf(said.split('\n'), '['))) ?? []
  const list = readList(said)
  if (!own || !list || own.leaderId === '0') return undefined
  return {
    id: own.memberId,
    version: own.version,
    isLeader: own.leaderId === own.memberId,
    isLearner: own.isLearner,
    applied: own.raftAppliedIndex,
    revision: Number(own.revision),
    compacted: 0,
    authRevision: 0,
    size: own.dbSize,
    used: own.dbSizeInUse,
    quota: 0,
    links: list.members.map(({ id }) => id),
    list,
  }
}

/** Votes needed for a majority of `size` members (etcd FAQ, "failure tolerance"). */
export const quorum = (size: number): number => Math.floor(size / 2) + 1

/** Members that take part in raft with a leader. */
export const serving = ({ members }: LiveCluster): Host[] =>
  members.filter(host => status(host)?.isLearner === false)
export const leader = (cluster: LiveCluster): Host | undefined =>
  serving(cluster).find(host => status(host)?.isLeader)

/** A cluster as it describes itself. */
export type Listed = { id: string; members: ListedMember[] }

const MEMBER_LIST = ['member', 'list', '-w', 'json']

/**
 * Who belongs to the clusters that the members are in: one, unless something is wrong. Only who leads is asked, since each
 * call of etcdctl costs as much as all else; where that is none of ours, any other.
 */
export const listed = (cluster: LiveCluster): Listed[] => {
  const lists = cluster.members.flatMap(host => status(host)?.list ?? [])
  const [other] = lists.length ? [] : serving(cluster)
  return other
    ? [readList(other.output(commandLine(etcdctl(other, ...MEMBER_LIST))) ?? '') ?? []].flat()
    : lists
}

const readList = remembered((said): Listed | undefined =>
  attempt(() => {
    const line = answerOf(said.split('\n'), '{"header"')
    const { header } = parseEtcdJson(line) as { header: { cluster_id: string } }
    return { id: hexId(header.cluster_id), members: readMembers(line) }
  }),
)

/** Where others dial it, by http or https: `10.0.0.11:2380`. */
export const peerPlace = ({ cluster, peerAddress }: Host): string =>
  `${bracket(peerAddress)}:${cluster.etcd.peerPort}`
export const isDialledAt = (place: string, { peerUrls }: ListedMember): boolean =>
  peerUrls.some(url => url.endsWith(`//${place}`))

/** Its entry in the cluster's list: by its name or, before it has started, by where others dial it. */
export const entryOf = (
  host: Host,
  members = listed(host.cluster)[0]?.members ?? [],
): ListedMember | undefined =>
  members.find(({ name }) => name === host.name) ??
  members.find(member => isDialledAt(peerPlace(host), member))

/** Members that the cluster has and the inventory does not; a machine with another address goes by its name. */
export const strangersIn = (cluster: LiveCluster): ListedMember[] =>
  (listed(cluster)[0]?.members ?? []).filter(one => !cluster.members.some(host => entryOf(host, [one])))

/** The host in a URL, as an inventory has it. */
export const placeIn = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, '')

/** The host of a member that the inventory does not list, to be entered like another. */
export const hostAt = (
  like: Host,
  { name, clientUrls: [url] }: Pick<ListedMember, 'name' | 'clientUrls'>,
): Target | undefined => {
  if (!name || !url) return undefined
  const address = placeIn(url)
  const machine = `${address}:${like.ssh.port ?? 22}`
  const { cluster: _, ...target } = like
  return { ...target, name, address, peerAddress: address, machine, ssh: { ...like.ssh, host: address } }
}

/** Where a member answers clients; by http or https is found out on the host, when it is asked. */
export const clientUrl = ({ address, cluster }: Host): string => url('http', address, cluster.etcd.clientPort)

/** A call of etcdctl, on a member's host, to an address such as a load balancer's. */
export const etcdctlAt = (url: string, ...words: string[]): string[] => ['etcdctl_at', url, ...words]
/** The same to the member there, by loopback: so also while it moves to another address. */
export const etcdctl = (host: Host, ...words: string[]): string[] => {
  const found = foundOn(host)
  return found
    ? askFound(host, found, ...words)
    : etcdctlAt(url('http', '127.0.0.1', host.cluster.etcd.clientPort), ...words)
}

const readAnswer = remembered(text => {
  const [scheme, ...lines] = text.split('\n').filter(Boolean)
  if (scheme !== 'http' && scheme !== 'https') {
    // The empty list that etcdctl ends with is no reason.
    const reasons = lines.filter(line => !['[]', 'null'].includes(line))
    /** Why there is no status, in etcdctl's words. */
    return { said: reasons.slice(-3).join('\n') || undefined }
  }
  const status = attempt(() => readStatuses(answerOf(lines, '['))[0])
  const members = status && attempt(() => readMembers(answerOf(lines, '{"header"')))
  const health = lines.find(line => line.includes('"health":'))
  return {
    scheme,
    status,
    /** A read through quorum, but before 3.5. */
    members,
    /** Whether it reads through quorum. */
    healthy: health
      ? health.includes('"health":true')
      : status && status.leaderId !== '0'
        ? members !== undefined
        : undefined,
  }
})

/** What clients would hear from it: slower than `status`, and also of an etcd that is not ours. */
export const answerFrom = (host: Host) =>
  readAnswer(host.output(commandLine(['member_answer', clientUrl(host)])) ?? 'none')

// What etcdctl prints as JSON.

/** etcdctl prints uint64 ids as decimal JSON numbers, beyond 2^53; they become strings, what is inside strings stays. */
export const parseEtcdJson = (text: string): unknown =>
  JSON.parse(
    text.replace(/"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g, token =>
      /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token,
    ),
  )

/** The unpadded lower-case hex form that etcdctl's arguments want. */
export const hexId = (decimal: string | number): string => BigInt(decimal).toString(16)

type StatusJson = {
  header: { cluster_id: string; member_id: string; revision?: string | number; raft_term: number }
  version: string
  leader?: string
  dbSize?: number
  dbSizeInUse?: number
  raftIndex?: number
  raftAppliedIndex?: number
  isLearner?: boolean
  errors?: string[]
}

/** Reads `etcdctl endpoint status -w json`: those endpoints that have answered. @throws Error on anything else */
export const readStatuses = (text: string) =>
  (parseEtcdJson(text) as { Status: StatusJson }[]).map(({ Status: status }) => ({
    memberId: hexId(status.header.member_id),
    clusterId: hexId(status.header.cluster_id),
    leaderId: hexId(status.leader ?? 0),
    version: status.version,
    revision: String(status.header.revision ?? 0),
    raftTerm: Number(status.header.raft_term),
    raftIndex: Number(status.raftIndex ?? 0),
    raftAppliedIndex: Number(status.raftAppliedIndex ?? status.raftIndex ?? 0),
    dbSize: Number(status.dbSize ?? 0),
    dbSizeInUse: Number(status.dbSizeInUse ?? 0),
    isLearner: status.isLearner ?? false,
    errors: status.errors ?? [],
  }))
export type MemberStatus = ReturnType<typeof readStatuses>[number]

/** Alarms in the errors of an endpoint's status: the decimal member ID, or 0 if etcd names no member, and the type. */
export const readAlarms = (errors: string[]): { member: string; alarm: string }[] =>
  errors.flatMap(error => {
    const [, member = '0', alarm = ''] = /(?:memberID:(\d+)\s+)?alarm:(\w+)/.exec(error) ?? []
    return alarm ? [{ member, alarm }] : []
  })

type MembersJson = {
  members: { ID: string; name?: string; peerURLs?: string[]; clientURLs?: string[]; isLearner?: boolean }[]
}

/** Reads `etcdctl member list -w json`; a member that has not started yet has an empty name. */
export const readMembers = (text: string) =>
  (parseEtcdJson(text) as MembersJson).members.map(member => ({
    id: hexId(member.ID),
    name: member.name ?? '',
    peerUrls: member.peerURLs ?? [],
    clientUrls: member.clientURLs ?? [],
    isLearner: member.isLearner ?? false,
  }))
export type ListedMember = ReturnType<typeof readMembers>[number]

/** The line that is etcdctl's answer, among those in which it warns of something. */
export const answerOf = (lines: string[], begins: string): string =>
  lines.find(line => line.startsWith(begins)) ?? ''
