import { runbookCommand } from '../../../lib/errors/advice.ts'
import { firstFailure, NOT_SET_UP, PERMANENT, refused } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { conflictingSettings } from '../../etcd/cluster/conflicting-settings.ts'
import { dataWithoutSettings } from '../../etcd/cluster/data-without-settings.ts'
import { uncoveredAddress } from '../../etcd/cluster/identity.ts'
import { hasQuorum } from '../../etcd/cluster/quorum.ts'
import { quotaTooSmall } from '../../etcd/cluster/quota.ts'
import type { ClusterState, Member } from '../../etcd/cluster/state.ts'
import { inspect, isInFormedCluster, isStopped, membersOf } from '../../etcd/cluster/state.ts'
import { wouldChangeVersion } from '../../etcd/cluster/versions.ts'
import { mustBeReplaced } from '../../etcd/health/data.ts'
import { isAllEmpty, lostData, uncheckedBackups } from '../../etcd/health/recovery.ts'
import { metricsPortWithoutFirewall } from '../../etcd/network/firewall/firewall.ts'
import { wrongDnsRecords } from '../../etcd/service/dns-srv.ts'
import { missingCertificates, notReady } from '../../etcd/service/prerequisites.ts'

/** All checks come before the first write, because a reboot starts etcd with whatever is on the disk. */
export async function checkMembers(run: Run<'new-cluster'>) {
  const { cluster, options, check } = run
  const state = await inspect(cluster)
  const members = membersOf(state, run.members)

  await check(
    'Check the members and their data',
    firstFailure(
      members.map(dataWithoutSettings),
      members.map(mustBeReplaced),
      emptyMembers(run, state, members),
      !options.own.has('new-cluster') && uncheckedBackups(state),
      members.map(notReady),
      partialBootstrap(state, members),
    ),
    conflictingSettings(members),
  )
}

export async function checkSettings(run: Run<'plaintext'>) {
  const { cluster, options, check } = run
  const state = await inspect(cluster)
  const members = membersOf(state, run.members)
  const plaintext = options.own.has('plaintext')

  await check(
    'Check the certificates and DNS records',
    firstFailure(
      missingCertificates(members, plaintext),
      members.map(member => uncoveredAddress(member, runbookCommand('11-members'))),
      wrongDnsRecords(members, plaintext),
    ),
  )
  await check('Check that the database fits the quota', quotaTooSmall(state))
  await check('Check that a firewall guards the metrics port', metricsPortWithoutFirewall(members))
}

/** Members have lost their data. --new-cluster overrides this only if no member has any data. */
async function emptyMembers({ traits, options }: Run<'new-cluster'>, state: ClusterState, members: Member[]) {
  const loss = await lostData(state, members)
  if (!loss) return
  // Earlier steps of 11-members give them data from the serving members.
  if (await hasQuorum(state))
    return traits.changesMembers ? refused(loss.message, { ...loss.details, kind: NOT_SET_UP }) : loss
  if (options.own.has('new-cluster') && isAllEmpty(state)) return
  return refused(loss.message, {
    ...loss.details,
    kind: PERMANENT,
    next: [
      loss.details.next,
      isAllEmpty(state) && 'If you no longer need the old keys, --new-cluster starts without them.',
    ],
  })
}

/** --limit leaves out a member of a new cluster. */
function partialBootstrap({ members }: ClusterState, chosen: Member[]) {
  if (members.some(isInFormedCluster) || !members.some(member => !member.unreachable && isStopped(member)))
    return
  const missing = members.filter(member => !chosen.includes(member))
  if (!missing.length) return
  return refused(`A new cluster needs all of its members, but ${names(missing)} would be missing`, {
    next: 'make every member reachable, and run this again without --limit',
  })
}

/** This check comes late, because a stopped member must be able to start during an upgrade. */
export async function checkVersions({ cluster, members, check }: Run) {
  const state = await inspect(cluster)
  await check(
    'Check that the members can run this version',
    state.members.some(isInFormedCluster) && wouldChangeVersion(state, membersOf(state, members)),
  )
}
