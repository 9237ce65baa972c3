import { firstFailure } from '../../../lib/errors/problem.ts'
import { hasExitedSinceStart } from '../../../lib/resources/systemd.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { queryEndpoint } from '../cluster/endpoint.ts'
import type { EndpointStatus } from '../cluster/etcdctl-json.ts'
import { formerMembers } from '../cluster/former-members.ts'
import { lostPeerAddresses, newAddress } from '../cluster/identity.ts'
import { notDead, unlistedVoters } from '../cluster/liveness.ts'
import { clientUrl, listEntry } from '../cluster/member-list.ts'
import { hasQuorum, readQuorum } from '../cluster/quorum.ts'
import { type ClusterState, type Member, serving, startupTask } from '../cluster/state.ts'
import { membersToResume } from '../cluster/unfinished-operation.ts'
import { isStalled } from '../cluster/writes.ts'
import * as paths from '../inventory/paths.ts'
import { sourcesNotInCertificate } from '../pki/host-names.ts'
import { restartIfCaChanged } from '../pki/trusted-cas.ts'
import { mustBeReplaced, survivorsOf } from './data.ts'
import { etcdctlFault, explainEtcdctl } from './etcdctl-faults.ts'
import { ifLeftOut } from './left-out.ts'
import { fileShortage } from './open-files.ts'
import { lostData, nothingToJoin, removedCluster, restoreAsLastResort } from './recovery.ts'

// Reads the condition of the members. The plain functions in members.ts turn it into findings.

export type Diagnosis = Awaited<ReturnType<typeof diagnose>>
export type MemberDiagnosis = Diagnosis['members'][number]

const readHealthPage = async ({ output, address, cluster: { etcd } }: Host): Promise<boolean | undefined> => {
  const pages = await output(sh`health_pages ${address} ${etcd.clientPort} ${etcd.metricsPort}`)
  const [, health] = /"health": ?"?(true|false)/.exec(pages) ?? []
  return health ? health === 'true' : undefined
}

const readLastError = async (host: Host): Promise<string | undefined> =>
  (await host.output(sh`last_etcd_errors ${paths.UNIT}`)).split('\n').at(-1) || undefined

/** `unknown`: etcd runs, but etcdctl cannot query it. A health page or a TLS error proves that it runs. */
const roleOf = (status?: EndpointStatus, healthy?: boolean, error = '') => {
  if (!status) return healthy !== undefined || /tls: |x509: |client preface/.test(error) ? 'unknown' : 'down'
  if (status.isLearner) return 'learner'
  if (status.leaderId === '0') return 'no leader'
  return status.leaderId === status.memberId ? 'leader' : 'follower'
}

/** During a restore, an empty data directory is not a loss. */
const isRestoring = async (state: ClusterState): Promise<boolean> => (await membersToResume(state)).length > 0

/** A member that keeps crashing also loads for a moment. */
const startsWithoutCrash = ({ service }: Member): boolean =>
  service.ActiveState === 'activating' && !hasExitedSinceStart(service)

const diagnoseMember = async (host: Member) => {
  const { endpoint, ...facts } = await gather({
    endpoint: host.isFrozen ? undefined : queryEndpoint(host),
    etcdctlFault: etcdctlFault(host),
    hasUnloadedCas: restartIfCaChanged(host).then(Boolean),
    task: startsWithoutCrash(host) && startupTask(host),
    lostWal: mustBeReplaced(host),
    newAddress: newAddress(host),
    fileShortage: fileShortage(host),
    uncoveredSources: host.tlsPhase === 'tls' ? sourcesNotInCertificate(host) : [],
  })
  const { status, scheme, error } = endpoint ?? {}
  const healthy = scheme || host.isFrozen ? endpoint?.healthy : await readHealthPage(host)
  // The runbooks have no certificate for an unmanaged etcd, so its silence proves nothing.
  const isUnmanaged = !status && host.isActive && !host.hasManagedUnit
  const wrongAnswer = host.wrongAnswer ?? endpoint?.wrongAnswer
  const role = isUnmanaged || wrongAnswer ? 'unknown' : roleOf(status, healthy, error)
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
    healthy: wrongAnswer ? undefined : healthy,
    wrongAnswer,
    /** The error of etcdctl. */
    error,
    etcdctlFault:
      facts.etcdctlFault ?? (role === 'unknown' && error ? await explainEtcdctl(host, error) : undefined),
    loggedError: scheme ? undefined : await readLastError(host),
    isStalled: (isVoting || host.status?.isLearner === false) && (await isStalled(host)),
    needsRestart: (host.hasUnverifiedChange && !facts.task) || facts.hasUnloadedCas,
    lostData:
      role === 'down' && !(await isRestoring(host.cluster))
        ? await lostData(host.cluster, [host])
        : undefined,
  } as const
}

/** A member that ssh does not reach commits a raft entry for one of its peers. */
const servesWithoutSsh = async (member: Member): Promise<boolean> => {
  const entry = listEntry(member)
  if (!member.unreachable || !entry || entry.isLearner) return false
  const peer = member.cluster.members.find(one => notDead([one]).includes(entry.id))
  const request = sh`etcdctl_at ${clientUrl(member)} --command-timeout=$((2 * PROBE_TIMEOUT))s alarm list || exit 1`
  return peer ? peer.test(request) : false
}

/** The one diagnosis for status, restarts, backups and restores. `members` has only the reachable members. */
export const diagnose = async (state: ClusterState) =>
  gather({
    state,
    members: onAll(reachable(state.members), diagnoseMember),
    quorum: readQuorum(state),
    hasQuorum: hasQuorum(state),
    /** The whole cluster has left these machines on purpose. */
    removed: firstFailure(!serving(state).length && formerMembers(state), removedCluster(state)),
    lostAddresses: lostPeerAddresses(state),
    leftOut: hostsWhere(state.members, ifLeftOut),
    survivors: survivorsOf(state),
    servingWithoutSsh: hostsWhere(state.members, servesWithoutSsh),
    unlistedVoters: unlistedVoters(state),
    /** The commands to run if lost disks have cost the cluster its quorum. */
    recovery: isRestoring(state).then(async is =>
      is ? undefined : (await nothingToJoin(state))?.details.next,
    ),
    ifBeyondRepair: isRestoring(state).then(is => !is && restoreAsLastResort(state)),
  })
