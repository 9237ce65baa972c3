import type { Table } from '../../../../lib/output/table.ts'
import { gather } from '../../../../lib/steps/facts.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../../lib/steps/host.ts'
import type { EndpointStatus } from '../../cluster/etcdctl-json.ts'
import { listEntry } from '../../cluster/member-list.ts'
import { quotaOf, quotaValue } from '../../cluster/quota.ts'
import { inspect, type Member } from '../../cluster/state.ts'
import { backends } from '../../network/haproxy.ts'
import { type HostCertificates, readCertificates } from './certificates.ts'
import { type ClusterReading, type LoadBalancerReading, readBackup } from './read.ts'
import { statusTable } from './table.ts'

// The rows of the status table and of the `status` event. docs/events.md describes their fields.

const sshError = ({ unreachable }: Host) => unreachable?.details.because ?? unreachable?.message

const expiries = (reading?: HostCertificates) =>
  reading?.certificates.map(({ name, days }) => ({ name, days })) ?? []

const backendStates = (member: Host, loadBalancers: Pick<LoadBalancerReading, 'name' | 'backends'>[]) =>
  Object.fromEntries(
    loadBalancers.flatMap(({ name, backends }) => {
      const state = backends.get(member.name)
      return state ? [[name, state === 'INI' ? 'unchecked' : state.toLowerCase()]] : []
    }),
  )

/** A member that does not answer gets its ID from the member list. */
export const memberRow = (host: Member, { members, loadBalancers }: ClusterReading) => {
  const reading = members.find(({ name }) => name === host.name)
  const { memberId, leaderId, isLearner, errors, ...numbers }: Partial<EndpointStatus> = reading?.status ?? {}
  const { ActiveState, Result = '', NRestarts = 0 } = host.service
  return {
    member: host.name,
    role: reading?.role ?? 'unreachable',
    id: memberId ?? listEntry(host)?.id,
    ...numbers,
    quota: quotaValue(quotaOf(host)),
    scheme: reading?.scheme,
    healthy: reading?.healthy,
    unit: ActiveState ? { state: ActiveState, result: Result, restarts: Number(NRestarts) } : undefined,
    complaint: reading?.loggedError,
    pendingRestart: reading?.needsRestart ?? false,
    bootstrapping: host.isBootstrapping,
    certificates: expiries(reading),
    diskUsed: reading?.disk?.percent,
    backends: backendStates(host, loadBalancers),
    backup: reading?.backup,
    backupFailed: reading?.backupFailed,
    said: sshError(host) ?? reading?.error,
  }
}

/** Only the `status` event has rows for load balancers. */
export const loadBalancerRow = (host: Host, { loadBalancers }: ClusterReading) => {
  const reading = loadBalancers.find(({ name }) => name === host.name)
  return {
    host: host.name,
    reached: reading !== undefined,
    configured: reading?.isConfigured ?? false,
    active: reading?.runsHaproxy ?? false,
    holdsVirtualAddress: host.cluster.virtualAddress && reading?.holdsVirtualIp,
    certificates: expiries(reading),
    said: sshError(host),
  }
}

/** The status table without findings. It is fast, because it uses the metrics of the members instead of etcdctl. */
export const memberTable = async (cluster: Cluster): Promise<Table> => {
  const now = new Date()
  const { state, loadBalancers } = await gather({
    state: inspect(cluster),
    loadBalancers: onAll(reachable(cluster.loadBalancers), host =>
      gather({ name: host.name, backends: backends(host) }),
    ),
  })
  const members = await onAll(state.members, host => {
    const { status } = host
    const silent = host.wrongAnswer ? 'unknown' : 'down'
    return gather({
      member: host.name,
      role: !status ? silent : status.isLeader ? 'leader' : status.isLearner ? 'learner' : 'follower',
      id: status?.id,
      version: status?.version,
      dbSize: status?.size,
      quota: quotaValue(quotaOf(host)),
      certificates: host.unreachable ? [] : readCertificates(host, now),
      backends: backendStates(host, loadBalancers),
      backup: host.unreachable ? undefined : readBackup(host, now),
    })
  })
  return statusTable({ members })
}
