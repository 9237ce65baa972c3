import type { Options } from '../../../lib/cli/options.ts'
import { didYouMean } from '../../../lib/errors/did-you-mean.ts'
import {
  firstFailure,
  listOption,
  type Problem,
  refused,
  runbookCommand,
  usage,
} from '../../../lib/errors/problem.ts'
import { except, type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { conflictingSettings } from '../../etcd/cluster/conflicting-settings.ts'
import { isRevoked } from '../../etcd/cluster/former-members.ts'
import { differentHistories, notCompared } from '../../etcd/cluster/histories.ts'
import { isOutsider } from '../../etcd/cluster/identity.ts'
import { livenessOf, unlistedVoters, votes } from '../../etcd/cluster/liveness.ts'
import {
  hasNewPeerAddress,
  listEntry,
  UPDATE_INVENTORY,
  unlistedMembers,
} from '../../etcd/cluster/member-list.ts'
import { otherEtcdProcess } from '../../etcd/cluster/other-etcd.ts'
import { canBeReplaced, cutOffFrom, healthyWithout, readQuorum } from '../../etcd/cluster/quorum.ts'
import { inspect, inspectMembers, type Member, quorum } from '../../etcd/cluster/state.ts'
import { unfinishedOperation } from '../../etcd/cluster/unfinished-operation.ts'
import { hasCorruptAlarm } from '../../etcd/cluster/writes.ts'
import { refusedEtcdctl } from '../../etcd/health/etcdctl-faults.ts'
import type { Exception } from '../../etcd/launcher/exceptions.ts'
import { GUARDS } from '../../etcd/launcher/guards.ts'
import { harmOfStop } from '../../etcd/service/stop-harm.ts'
import { wouldNotBeAdmitted } from './admission.ts'
import { checkCapacity } from './checks.ts'
import { servingPeers } from './joining.ts'
import { nameOrId } from './leaving.ts'
import { canResumeJoin } from './replace.ts'

// What --replace needs. The condition of the replaced member itself is not a reason to refuse.

const STATUS = runbookCommand('status')
const MACHINE_GUARDS = ['broken-coreutils', 'unmounted-data', 'unmounted-disk', 'unsafe-directory'] as const

/** The guards that --replace leaves out. `checkReplacement` has the parts that still apply. */
export const REPLACE_EXCEPTIONS: Exception<'replace'>[] = [
  {
    guards: ['planted-file', 'unfinished-run', 'former-member', 'split-cluster', 'refused-etcdctl'],
    options: ['replace'],
    reason: 'It repairs that on the replaced member, and restarts no other member.',
  },
  {
    guards: [...MACHINE_GUARDS],
    options: ['replace'],
    reason: 'It checks that only on the replaced member.',
  },
  {
    guards: ['other-members', 'newer-data', 'pending-upgrade', 'old-pki', 'unrelated-change'],
    options: ['replace'],
    reason: 'The member joins the cluster as it runs now. No other member restarts.',
  },
]

/** The members that --replace names. @throws Problem exit 2 for any other name */
export function replacedHosts<One extends { name: string }>(members: One[], { own }: Options<'replace'>) {
  const known = members.map(({ name }) => name)
  const unknown = own.list('replace').find(name => !known.includes(name))
  if (unknown !== undefined)
    throw usage(
      `--replace ${unknown} is not a member in the inventory${didYouMean(unknown, known, 'it has')}`,
    )
  return members.filter(({ name }) => own.list('replace').includes(name))
}

/** All checks before the question. @throws Problem exit 5 */
export async function checkReplacement(run: Run, hosts: Host[]) {
  const { cluster, check } = run
  const state = await inspect(cluster)
  const members = await inspectMembers(hosts)
  const others = reachable(except(state.members, hosts))
  await check(
    'Check that the other members are a healthy majority',
    firstFailure(
      unfinishedOperation({ ...state, members: others }, run.traits),
      refusedEtcdctl(others),
      cannotReplace(hosts),
    ),
  )
  await run.report(notCompared(state, await hasCorruptAlarm(state)))
  await check(
    `Check the machine of ${names(hosts)}`,
    firstFailure(
      members.map(otherMachine),
      members.map(cutOff),
      MACHINE_GUARDS.map(guard => GUARDS[guard].check({ ...run, hosts, members: hosts })),
      members.map(otherEtcdProcess),
      conflictingSettings(members),
      members.map(member => wouldNotBeAdmitted(member, hosts)),
    ),
  )
  await checkCapacity(run, await hostsWhere(members, async member => !(await canResumeJoin(member))))
  const harm = await harmOfReplacement(run, hosts)
  if (harm.length) await run.checkRealRun('Check that clients tolerate a removal', harm)
}

/** A learner counts as a member that does not serve, so nothing refuses its replacement. */
export async function harmOfReplacement(run: Run, hosts: Host[]) {
  const voters = (await inspectMembers(hosts)).filter(({ status }) => status?.isLearner === false)
  return harmOfStop(run, voters, { purpose: 'removal' })
}

/** The other members could not remove these members, add them again, and give them all keys. */
export async function cannotReplace(hosts: Host[]): Promise<Problem | undefined> {
  const state = await inspect(hosts[0]!.cluster)
  const others = except(state.members, hosts)
  const refuse = (why: string, details: Problem['details']) =>
    refused(`Not replacing ${names(hosts)}: ${why}`, details)

  const outsiders = others.filter(isOutsider)
  if (outsiders.length)
    return refuse(`the data of ${names(outsiders)} is from another member, or from another cluster`, {
      next: STATUS,
    })

  const found = await readQuorum(state)
  const healthy = healthyWithout(hosts, found)
  const tooFew =
    found.voters > 2
      ? 'replace one member at a time'
      : [
          'a cluster of this size is repaired by a restore. Stop the clients, then run:',
          runbookCommand('08-backup', '--now'),
          runbookCommand('09-restore', '--snapshot', 'latest'),
          'Or first grow the cluster to three members',
        ]
  if (!state.lists.length || !canBeReplaced(hosts, found))
    return refuse('the other members are not a healthy majority', {
      because: `${quorum(found.voters)} other members must commit writes, and be connected to each other. Healthy now: ${names(healthy) || 'none'}`,
      next:
        found.healthy.length < Math.max(found.voters, state.members.length) || found.cutLinks.length
          ? STATUS
          : tooFew,
    })

  const histories = await differentHistories(state, await hasCorruptAlarm(state))
  const [first, second] = histories.map(({ members }) => names(except(members, hosts))).filter(Boolean)
  if (second)
    return refuse(`the data of ${second} differs from ${first}, and could be copied`, { next: STATUS })

  const because = 'etcd adds no member while another member is down, or is a learner'
  const voting = await unlistedVoters(state)
  const unlisted = unlistedMembers(state).filter(entry => !voting.includes(entry))
  if (unlisted.length)
    return refuse(`${listed(unlisted.map(nameOrId))} must leave the cluster first`, {
      because,
      next: [UPDATE_INVENTORY, 'Otherwise:', runbookCommand('11-members')],
    })

  const down = await hostsWhere(others, blocksJoin)
  if (!down.length) return
  return refuse(`${names(down)} must serve first`, {
    because,
    next: [
      STATUS,
      !down.some(member => member.unreachable) && [
        `If ${names(down)} cannot be repaired either:`,
        runbookCommand('11-members', listOption('--replace', [...hosts, ...down])),
      ],
    ],
  })
}

/** The join removes the entry of an empty member: see `replacedEntries`. */
async function blocksJoin(member: Member): Promise<boolean> {
  const entry = listEntry(member)
  if (!entry) return false
  if (member.unreachable) return !(await votes(member.cluster, entry))
  return member.hasData && member.status?.isLearner !== false
}

/** An old inventory can name a machine that has left. A new machine also needs changes on the other hosts. */
async function otherMachine(member: Member): Promise<Problem | undefined> {
  const { name, cluster, hasData, leftAt, operationMarker } = member
  const entry = listEntry(member)
  if (entry && !hasNewPeerAddress(member)) return
  // It was removed by hand or by an interrupted run, or it cannot start at its new address. Its old address is then `unknown`.
  const wasMember =
    (hasData || operationMarker !== undefined) && !leftAt && !(await isRevoked(cluster, member))
  if (wasMember && !(entry && (await livenessOf(cluster, entry)) === 'alive')) return
  return refused(`Not replacing ${name}: the cluster has no such member at ${member.peerAddress}`, {
    next: [UPDATE_INVENTORY, 'Otherwise add or move the member:', runbookCommand('11-members')],
  })
}

/** New data does not repair the network. */
async function cutOff(member: Member): Promise<Problem | undefined> {
  if (isOutsider(member)) return
  const cut = cutOffFrom(member.name, await readQuorum(member.cluster))
  if (servingPeers(member).some(({ name }) => !cut.includes(name))) return
  return refused(`Not replacing ${member.name}: it cannot connect to the other members`, { next: STATUS })
}
