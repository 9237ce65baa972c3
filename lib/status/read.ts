import { backupsOn } from '../backup/manifest.ts'
import { schedulePeriod } from '../backup/schedule.ts'
import { queryEndpoint } from '../cluster/endpoint.ts'
import { type EndpointStatus, hexId, readAlarms } from '../cluster/etcdctl-json.ts'
import { inspect, type Member } from '../cluster/state.ts'
import { unfinishedRunbook } from '../cluster/unfinished-restore.ts'
import { isStalled } from '../cluster/writes.ts'
import { DEFAULT_QUOTA } from '../config/etcd-yaml.ts'
import { gather } from '../core/facts.ts'
import { type Cluster, type Host, onAll, reachable } from '../core/host.ts'
import { sh } from '../core/script.ts'
import { mustBeReplaced } from '../diagnosis/data.ts'
import { lostData, nothingToJoin } from '../diagnosis/recovery.ts'
import * as paths from '../inventory/paths.ts'
import { backends, haproxyService, hasHaproxy } from '../load-balancer/haproxy.ts'
import { configuredVirtualIp, holdsVirtualIp, notOneHolder } from '../load-balancer/virtual-ip.ts'
import { loadedCas } from '../pki/trusted-cas.ts'
import { readCertificates } from './certificates.ts'
import { readProtectedFiles } from './cis-benchmark.ts'

// Reads each reachable host once. All findings are plain functions of these readings.

export type MemberReading = Awaited<ReturnType<typeof readMember>>
export type LoadBalancerReading = Awaited<ReturnType<typeof readLoadBalancer>>
export type ClusterReading = Awaited<ReturnType<typeof readCluster>>

/** The database size in bytes at which a member refuses writes. 0 means the default (etcd docs, "Space quota"). */
export const quotaOf = ({ settings }: Member): number =>
  Number(settings?.['quota-backend-bytes']) || DEFAULT_QUOTA

/** The newest good backup on a member. */
export const readBackup = async (host: Host, now: Date) => {
  const [newest] = await backupsOn(host)
  if (!newest) return
  const { file, at, restored } = newest
  return { file, ageSeconds: Math.max(0, Math.round((now.getTime() - Date.parse(at)) / 1000)), restored }
}

const readHealthPage = async ({ output, address, cluster: { etcd } }: Host): Promise<boolean | undefined> => {
  const pages = await output(sh`health_pages ${address} ${etcd.clientPort} ${etcd.metricsPort}`)
  const [, health] = /"health": ?"?(true|false)/.exec(pages ?? '') ?? []
  return health ? health === 'true' : undefined
}

const readLastError = async (host: Host): Promise<string | undefined> =>
  (await host.output(sh`last_errors ${paths.UNIT}`))?.split('\n').at(-1) || undefined

const readDiskPercent = async (host: Host): Promise<number | undefined> => {
  const table = await host.output(sh`df -Pk ${paths.dataDirectory(host.cluster, host)}`)
  const [, percent] = /(\d+)%/.exec(table ?? '') ?? []
  return percent ? Number(percent) : undefined
}

/** `unknown`: etcd runs, but etcdctl cannot query it. A health page or a TLS error proves that it runs. */
const roleOf = (status?: EndpointStatus, healthy?: boolean, error = '') => {
  if (!status) return healthy !== undefined || /tls: |x509: |client preface/.test(error) ? 'unknown' : 'down'
  if (status.isLearner) return 'learner'
  if (status.leaderId === '0') return 'no leader'
  return status.leaderId === status.memberId ? 'leader' : 'follower'
}

const readMember = async (host: Member, now: Date) => {
  const { endpoint, backupUnit, ...facts } = await gather({
    endpoint: queryEndpoint(host),
    certificates: readCertificates(host, now),
    files: readProtectedFiles(host),
    hasUnloadedCas: loadedCas(host).then(Boolean),
    lostWal: mustBeReplaced(host),
    diskUsed: readDiskPercent(host),
    backup: readBackup(host, now),
    backupUnit: host.unit(paths.backupService),
  })
  const { status, scheme, error } = endpoint
  const healthy = scheme ? endpoint.healthy : await readHealthPage(host)
  const role = roleOf(status, healthy, error)
  const isVoting = role === 'leader' || role === 'follower'
  return {
    ...facts,
    host,
    name: host.name,
    role,
    isVoting,
    status,
    scheme,
    /** Whether a linearizable read works. */
    healthy,
    /** The error of etcdctl. */
    error,
    loggedError: scheme ? undefined : await readLastError(host),
    isStalled: isVoting && (await isStalled(host)),
    needsRestart: host.hasUnverifiedChange || facts.hasUnloadedCas,
    lostData:
      role === 'down' && !isRestoring(host.cluster) ? await lostData(host.cluster, [host]) : undefined,
    backupFailed:
      backupUnit.LoadState === 'loaded' && backupUnit.Result !== 'success' ? backupUnit.Result : undefined,
  } as const
}

/** During a restore, an empty data directory is not a loss. */
const isRestoring = ({ members }: Member['cluster']): boolean => members.some(unfinishedRunbook)

const readLoadBalancer = (host: Host, now: Date) =>
  gather({
    host,
    name: host.name,
    certificates: readCertificates(host, now),
    files: readProtectedFiles(host),
    isConfigured: hasHaproxy(host),
    runsHaproxy: haproxyService.isRunning(host),
    backends: backends(host),
    keepalived: host.unit('keepalived.service'),
    virtualIp: configuredVirtualIp(host),
    holdsVirtualIp: holdsVirtualIp(host),
  })

/** Reads all reachable hosts. `state.members` and `state.loadBalancers` also have the unreachable hosts. */
export const readCluster = async (cluster: Cluster, now: Date) => {
  const state = await inspect(cluster)
  const facts = await gather({
    members: onAll(reachable(state.members), host => readMember(host, now)),
    loadBalancers: onAll(reachable(state.loadBalancers), host => readLoadBalancer(host, now)),
    backupPeriod: schedulePeriod(state.members),
    virtualIpProblem: state.virtualAddress && notOneHolder(state),
  })
  // Every member reports all alarms of the cluster. The ID is 0 if etcd names no member.
  const errors = facts.members.flatMap(({ status }) => status?.errors ?? [])
  const alarms = readAlarms(errors).map(({ member, alarm }) => ({ id: hexId(member), type: alarm }))
  const toCompare = alarms.some(({ id, type }) => type === 'CORRUPT' && id === '0')
    ? reachable(state.members)
    : []
  return {
    ...facts,
    state,
    alarms,
    hashes: await onAll(toCompare, host => host.output('etcdctl endpoint hashkv -w json')),
    /** The commands to run if lost disks have cost the cluster its quorum. */
    recovery: isRestoring(state) ? undefined : (await nothingToJoin(state))?.details.next,
  }
}
