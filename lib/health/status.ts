import { setTimeout as sleep } from 'node:timers/promises'
import { mustBeReplaced } from '../etcd/lost-log.ts'
import type { MemberStatus } from '../etcd/member.ts'
import * as etcd from '../etcd/member.ts'
import { problemsOn, type Rule, type Step, type Told } from '../hosts/actions.ts'
import { openFleet } from '../hosts/fleet.ts'
import { factsFrom, type Host, type LiveCluster, names } from '../hosts/host.ts'
import type { ConnectOptions } from '../hosts/shell.ts'
import { byHand } from '../hosts/ssh.ts'
import { type Cluster, hostsOf } from '../inventory/cluster.ts'
import { UNIT } from '../inventory/paths.ts'
import * as haproxy from '../network/haproxy.ts'
import { holds } from '../network/keepalived.ts'
import type { Emit } from '../show/events.ts'
import { EXIT, type ExitCode, Problem, refused } from '../show/problem.ts'
import { type Finding, type Status, statusTable } from '../show/status.ts'
import { listed } from '../show/text.ts'
import * as balancers from './balancers.ts'
import { certificateRows, ending, replacing } from './certificates.ts'
import { benchmark } from './cis.ts'
import * as data from './data.ts'
import * as members from './members.ts'
import { complaintOf, idOf, isHealthy, roleOf } from './members.ts'

/** Why nothing is known of it, as ssh said. */
const whyLost = ({ lost }: Host) => lost && (lost.details.because ?? lost.message)

/** What is known of a member without asking its etcd. */
const beside = (host: Host, now: Date) => ({
  member: host.name,
  quota: data.quotaOf(host),
  certificates: certificateRows(host, now),
  backends: balancers.backendsOf(host),
  backup: data.newestBackup(host, now),
})

const memberRow = (host: Host, now: Date) => {
  const { status, scheme, said } = etcd.answerFrom(host)
  const { memberId, leaderId, isLearner, errors, ...numbers }: Partial<MemberStatus> = status ?? {}
  const { ActiveState, Result = '', NRestarts = 0 } = host.unit(UNIT)
  return {
    ...beside(host, now),
    ...numbers,
    role: roleOf(host),
    id: idOf(host),
    scheme,
    healthy: isHealthy(host),
    /** How etcd.service ended last, and how often systemd started it again by itself. */
    unit: ActiveState ? { state: ActiveState, result: Result, restarts: Number(NRestarts) } : undefined,
    complaint: complaintOf(host),
    pendingRestart: members.isPending(host),
    bootstrapping: etcd.isForming(host),
    diskUsed: data.diskUsed(host),
    backupFailed: data.failedBackup(host),
    said: whyLost(host) ?? said,
  }
}

const balancerRow = (host: Host, now: Date) => ({
  host: host.name,
  reached: !host.lost,
  configured: haproxy.isSetUp(host),
  active: haproxy.gate.isRunning(host),
  holdsVirtualAddress: host.cluster.virtualAddress && !host.lost ? holds(host) : undefined,
  certificates: certificateRows(host, now),
  said: whyLost(host),
})

const finding = ({ level, kind = '', message, details: { next = '' } }: Problem, host?: Host): Finding => ({
  level: level === 'fail' ? 'fail' : 'warn',
  kind,
  ...(host && { host: host.name }),
  message,
  next,
})

/** What rules find, one rule after the other. */
const on = <Of extends Host | LiveCluster>(all: Of[], ...rules: Rule<Of>[]): Finding[] =>
  rules.flatMap(rule =>
    all.flatMap(one =>
      problemsOn([one], rule).map(problem => finding(problem, 'cluster' in one ? one : undefined)),
    ),
  )

const unreachable = (hosts: Host[]): Finding[] =>
  hosts.flatMap(host => {
    if (!host.lost) return []
    const { because, next = byHand(host, 'uptime') } = host.lost.details
    const message = `${host.name} can't be reached over ssh${because ? `: ${because}` : ''}`
    return [finding(refused(message, { kind: 'host-unreachable', next }), host)]
  })

/** What is not as it should be, in the order it is told: what stops the cluster first. */
const findingsIn = (cluster: LiveCluster, now: Date): Finding[] => {
  const { members: all, loadBalancers } = cluster
  const found = [
    ...on(all, members.interrupted),
    ...unreachable(all),
    ...on(all, host => mustBeReplaced(host) ?? members.down(host), members.unasked, members.powerless),
    ...on([cluster], data.alarms, members.membership),
    ...on(all, members.missing),
    ...unreachable(loadBalancers),
    ...on(loadBalancers, balancers.balancer),
    ...on(all, balancers.turnedAway),
    ...on([cluster], balancers.virtualAddress),
    ...on(loadBalancers, balancers.standby),
    ...on(hostsOf(cluster), ending(now), benchmark),
    ...on(all, data.quota, data.lag, data.fullDisk, members.restarts),
    ...on([cluster], replacing, members.versions, members.leftOver, data.fragmentation),
    ...on(all, data.backupFailed),
    ...on([cluster], data.backups(now)),
  ]
  return [...found.filter(({ level }) => level === 'fail'), ...found.filter(({ level }) => level === 'warn')]
}

/** It takes part in a quorum right now. */
const isServing = (host: Host): boolean => {
  const role = roleOf(host)
  if (role !== 'leader' && role !== 'follower') return role === 'unknown' && isHealthy(host) === true
  return !members.powerless(host)
}

/** How many members that the inventory does not list are heard from by those that it does. */
const servingStrangers = (cluster: LiveCluster): number => {
  const own = cluster.members.map(idOf)
  const heard = cluster.members.flatMap(host => etcd.status(host)?.links ?? [])
  const isServing = ({ id, isLearner }: etcd.ListedMember) =>
    heard.includes(id) && !isLearner && !own.includes(id)
  return (etcd.listed(cluster)[0]?.members ?? []).filter(isServing).length
}

/**
 * How many serve, and how many more may fail until writes stop (etcd FAQ, "What is failure tolerance?"). Nothing is claimed
 * of those that run and can't be asked, and an alarm has stopped writes already.
 */
const summaryOf = (cluster: LiveCluster): string => {
  const { members } = cluster
  // What can't be seen from here may well be serving others.
  if (members.every(({ lost }) => lost))
    return 'No member can be reached from here, so nothing is known of the cluster'
  const voters =
    etcd.listed(cluster)[0]?.members.filter(({ isLearner }) => !isLearner).length ?? members.length
  const serving = members.filter(isServing).length + servingStrangers(cluster)
  const unasked = members.filter(host => roleOf(host) === 'unknown' && isHealthy(host) === undefined).length
  const alarms = [...data.alarmsIn(cluster).keys()]
  const needed = etcd.quorum(voters)
  const spare = serving - needed
  const who = `${serving} of ${voters} members serve${serving === 1 ? 's' : ''}`
  if (unasked)
    return `${serving ? `${who}; ` : ''}${unasked} ${serving ? 'more' : `of ${voters} members`} run${unasked === 1 ? 's' : ''}, but can’t be asked`
  if (serving === 0) return `No member serves; ${needed} of ${voters} are needed`
  if (spare < 0)
    return `Only ${who}; ${needed} are needed, so the cluster takes no writes until another is back`
  if (alarms.length) return `${who} reads; the alarm ${listed(alarms)} stops writes`
  if (spare === 0)
    return voters === 1 ? `${who}; when it fails, writes stop` : `${who}; one more failure stops writes`
  return `${who}; ${spare === 1 ? 'one' : spare} may fail and clients go on`
}

/** etcd may be fine on a host that ssh does not reach. */
const uncounted = ({ members }: LiveCluster): string => {
  const links = members.flatMap(host => etcd.status(host)?.links ?? [])
  const connected = members.filter(host => host.lost && links.includes(idOf(host) ?? ''))
  return connected.length
    ? `. Not counted: ${names(connected)} (unreachable over ssh, but connected to peers)`
    : ''
}

/** All that is known of a cluster at one moment, judged. With some hosts shown, what concerns no single one stays. */
export const statusOf = (cluster: LiveCluster, now: Date, shown = hostsOf(cluster)) => {
  const isShown = (name: string) => shown.some(host => host.name === name)
  const findings = findingsIn(cluster, now).filter(({ host }) => !host || isShown(host))
  const isDown = cluster.members.every(host => ['down', 'unreachable'].includes(roleOf(host)))
  const isDegraded = findings.some(({ level }) => level === 'fail')
  const health: Status['health'] = isDown ? 'down' : isDegraded ? 'degraded' : 'healthy'
  return {
    health,
    summary: summaryOf(cluster) + balancers.heldBy(cluster) + uncounted(cluster),
    members: cluster.members.filter(({ name }) => isShown(name)).map(host => memberRow(host, now)),
    loadBalancers: cluster.loadBalancers
      .filter(({ name }) => isShown(name))
      .map(host => balancerRow(host, now)),
    findings,
  }
}

/** A degraded cluster ends a run with exit 1, one of which no member answers with 3. */
const verdict = (name: string, { health, summary, findings }: Status): Problem | undefined => {
  if (health === 'down')
    return new Problem(EXIT.unreachable, `No member of ${name} answers`, { state: summary })
  if (health === 'healthy') return
  const urgent = findings.filter(({ level }) => level === 'fail').length
  const what = urgent === 1 ? 'one thing needs you now' : `${urgent} things need you now`
  return new Problem(EXIT.failed, `${name} is degraded: ${what}`, { state: summary })
}

/** The members of a cluster that was just seen to serve: asked for less than `status` knows. */
export const showMembers = ({ members }: LiveCluster): Told[] => [
  statusTable({
    members: members.map(host => {
      const status = etcd.status(host)
      return {
        ...beside(host, new Date()),
        role: !status ? 'down' : status.isLeader ? 'leader' : status.isLearner ? 'learner' : 'follower',
        id: status?.id,
        version: status?.version,
        dbSize: status?.size,
      }
    }),
  }),
]

/** Shows it, and ends the run with how it is. It changes nothing. */
export const statusStep = (cluster: LiveCluster, shown: Host[]): Step => ({
  title: 'Look at every member and load balancer',
  on: hostsOf(cluster),
  plan: () => {
    const problem = verdict(cluster.name, statusOf(cluster, new Date(), shown))
    if (problem) throw problem
    return []
  },
  tell: () => {
    const status = statusOf(cluster, new Date(), shown)
    return [statusTable(status), { event: 'status', ...status }]
  },
})

/** Seconds between two looks, and how long one waits for a host before it shows the others without it. */
const EVERY = 5
const PATIENCE = 4

/** What of a status is news when it changes, as text to compare: sizes, ages and indexes always change. */
export const gist = ({ summary, members, findings }: Status): string =>
  JSON.stringify([
    summary,
    members.map(({ id, role, version, backends }) => [id, role, version, backends]),
    findings.map(({ host, kind }) => [host, kind]),
  ])

/**
 * Looks at the cluster again and again over the same connections, a `status` event each time, until SIGINT or SIGTERM.
 * `names` are the hosts that are shown. Its exit code is that of the last look.
 */
export const watch = async (cluster: Cluster, names: string[], emit: Emit, connection: ConnectOptions) => {
  const stopping = new AbortController()
  const { signal } = stopping
  const stop = () => stopping.abort()
  process.once('SIGINT', stop)
  process.once('SIGTERM', stop)

  const fleet = await openFleet(cluster, { ...connection, signal }, PATIENCE)
  const facts = factsFrom(fleet.probe)
  const live = facts.live(cluster)
  const shown = hostsOf(live).filter(({ name }) => names.includes(name))
  let exit: ExitCode = EXIT.done
  let before = ''
  while (!signal.aborted) {
    const status = await facts.answered(() => statusOf(live, new Date(), shown))
    if (signal.aborted) break
    const now = gist(status)
    emit({ event: 'status', ...status, watched: { changed: now !== before } })
    before = now
    exit = verdict(cluster.name, status)?.exit ?? EXIT.done
    await sleep(EVERY * 1000, undefined, { signal }).catch(() => {})
    facts.refresh()
  }
  const hosts = fleet.sessions.size
  await fleet.close()
  return { exit, hosts }
}
