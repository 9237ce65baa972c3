import {
  type Details,
  firstFailure,
  NOT_SET_UP,
  PERMANENT,
  type Problem,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { names } from '../../../lib/util/text.ts'
import { harmfulSettings } from '../cluster/harmful-settings.ts'
import { differentHistories, notCompared } from '../cluster/histories.ts'
import { hasLostOldAddress } from '../cluster/identity.ts'
import { hasLeader } from '../cluster/liveness.ts'
import { UPDATE_INVENTORY, unlistedMembers } from '../cluster/member-list.ts'
import { reportsNoLeader } from '../cluster/member-status.ts'
import { electionTimeout, formQuorum, readQuorum } from '../cluster/quorum.ts'
import { type ClusterState, inspectMember, type Member, quorum, serving } from '../cluster/state.ts'
import { commits, corruptAlarm, isStalled } from '../cluster/writes.ts'
import { mustBeReplaced } from '../health/data.ts'
import { rejectsEtcdctl } from '../health/etcdctl-faults.ts'
import { etcdctlOn } from '../install/etcdctl-wrapper.ts'
import { cannotStart } from './start-checks.ts'

const STATUS = runbookCommand('status')

/** The cluster needs this member, or the member would not start again as it should. */
export const cannotRestart = (member: Member, allowDowntime = false): Promise<Problem | undefined> =>
  firstFailure(
    quorumWouldBeLost(member, allowDowntime),
    member.status && hungDisk(member),
    (member.status ?? member.isActive) && corruptAlarm(member.cluster, `Not restarting ${member.name}`),
    missingBinary(member),
    wouldNotStart(member),
    mustBeReplaced(member),
    harmfulSettings(member),
  )

/** Seconds. An election starts within two election timeouts, and a split vote repeats it (Raft paper, section 5.2). */
const electionTime = (member: Member) => Math.ceil(5 * electionTimeout(member))

/** Whether an active member without a status may still vote. */
const mayVote = async (member: Member) =>
  (await hasLeader(member)) || (serving(member.cluster).length > 0 && !(await reportsNoLeader(member)))

/**
 * The other healthy members have no quorum. `doing` starts the message.
 * A member may stop once it has had no leader for some seconds, because a restart can be the cure for a lost quorum.
 */
export const quorumWouldBeLost = async (
  member: Member,
  allowDowntime = false,
  doing = `Not restarting ${member.name}`,
): Promise<Problem | undefined> => {
  const problem = await tooFewOthers(member, allowDowntime, doing)
  if (!problem || member.status) return problem

  const noLeader = async () =>
    !(await inspectMember(member)).status && refused(`${member.name} runs, but has not reported a leader`)
  await waitFor(member.cluster, noLeader, electionTime(member))
  const now = await inspectMember(member)
  if (await mayVote(now)) return tooFewOthers(now, allowDowntime, doing)
}

const tooFewOthers = async (member: Member, allowDowntime: boolean, doing: string) => {
  const { cluster } = member
  if (member.status ? member.status.isLearner : !member.isActive) return
  const up = serving(cluster)
  // Members that ssh does not reach, or that the inventory does not list, count as down.
  const found = await readQuorum(cluster)
  const size = found.voters
  // Only a runbook that repairs such members gets here. It must rely on their metrics.
  const rejecting = await hostsWhere(found.unread, rejectsEtcdctl)
  const others = [...found.healthy, ...rejecting].filter(other => other !== member)
  if (size <= 2 && allowDowntime) return
  if (formQuorum(others, found)) {
    if (cluster.lists.length || rejecting.length) return
    return refused(`${doing}: the member list cannot be read.`, {
      because: 'the cluster may have more members than the inventory',
      state: `${member.name} is unchanged`,
      next: ['run the same command again when this works:', etcdctlOn(others[0]!, 'member', 'list')],
    })
  }

  const left = others.length
  if (left >= quorum(size)) {
    const cut = found.cutLinks.filter(link => !link.includes(member.name))
    return refused(`${doing}: the other members would have no quorum.`, {
      because: cut.map(([a, b]) => `${a} and ${b} cannot connect to each other`).join('\n'),
      state: `${member.name} is unchanged`,
      next: STATUS,
    })
  }
  const stalled = found.stalled.filter(other => other !== member)
  const absent = cluster.members.filter(other => other !== member && !up.includes(other))
  const down = absent.filter(other => other.status || !other.isActive)
  const unconfirmed = [...absent, ...found.unread].filter(
    other => ![member, ...down, ...others].includes(other),
  )
  const unlisted = unlistedMembers(cluster).filter(({ name, isLearner }) => name && !isLearner)
  const causes = [
    unlisted.length && `the inventory does not list ${names(unlisted)}`,
    down.length && `${names(down)} ${down.length > 1 ? 'are' : 'is'} down`,
    stalled.length && `${names(stalled)} cannot commit writes`,
    unconfirmed.length && `${names(unconfirmed)} did not pass the health check`,
    `without ${member.name} only ${left} of ${size} members would be left (${quorum(size)} needed)`,
  ]
  const otherwise =
    size <= 2 && !stalled.length && !unconfirmed.length
      ? 'accept the interruption: --allow-downtime'
      : [unlisted.length > 0 && [UPDATE_INVENTORY, 'Otherwise:'], STATUS]
  return refused(`${doing}: ${causes.filter(Boolean).join(', and ')}.`, {
    state: `${member.name} is unchanged`,
    kind: size <= 2 && cluster.members.length <= 2 ? PERMANENT : undefined,
    next: down[0] ? [`bring ${down[0].name} back first. To see why it is down:`, STATUS] : otherwise,
  })
}

/** A corrupt leader sends its database to a member that must catch up. Missing hashes are only a warning. */
export const corruptPeer = async (state: ClusterState): Promise<Problem | undefined> => {
  const histories = await differentHistories(state)
  if (!histories.length) return notCompared(state)
  const fewest = names(histories.toSorted((a, b) => a.members.length - b.members.length)[0]!.members)
  return refused(`Not restarting any member: the data of ${fewest} differs from the other members.`, {
    because: 'a member that restarts could receive the data of the leader, and lose its own',
    state: 'no member was restarted',
    next: STATUS,
  })
}

const notRestarting = (
  { name, address }: Host,
  reason: string,
  details: Details & { kind?: string },
): Problem =>
  refused(`Not restarting ${name}: ${reason}.`, {
    host: `${name} (${address})`,
    state: `${name} is unchanged`,
    ...details,
  })

const hungDisk = async (member: Member) => {
  // An unverified change may be the cause, and its rollback needs a restart.
  if (member.hasUnverifiedChange || (await commits(member))) return
  // Such a member can hear the leader, while its answers go into connections of the old address.
  if (await hasLostOldAddress(member)) return
  const details = { because: 'its disk may hang, and then etcd cannot start again', next: STATUS }
  if (await isStalled(member)) return notRestarting(member, `${member.name} cannot commit writes`, details)
  // A learner never lists alarms.
  if (member.status!.isLearner || (await rejectsEtcdctl(member))) return
  return notRestarting(member, 'it does not answer etcdctl', details)
}

const missingBinary = (member: Member) => {
  const { etcd, install } = member.cluster
  // A package is installed as a part of the restart.
  if (member.isInstalled || install.from === 'package') return
  return notRestarting(member, `etcd ${etcd.version} is not installed on it`, {
    kind: NOT_SET_UP,
    next: runbookCommand('01-install'),
  })
}

const wouldNotStart = async (member: Member) => {
  const problem = await cannotStart(member)
  if (!problem) return
  const { because, next } = problem.details
  const withNewCa = 'If 05-pki printed this error, first run it without the new CA in the inventory'
  return notRestarting(member, problem.message, {
    because,
    next: [next, problem.kind === 'certificate' && withNewCa],
  })
}

/** A restarted member can answer clients before it is connected to all peers. The next restart would then lose quorum. */
export const notConnected = (member: Member): Problem | undefined => {
  if (!member.status) return refused(`${member.name} has no leader yet`)
  const reaches = (from: Member, to: Member) => from.status!.links.includes(to.status!.id)
  const peer = serving(member.cluster).find(
    other => other !== member && !(reaches(member, other) && reaches(other, member)),
  )
  return peer && refused(`${member.name} and ${peer.name} cannot connect to each other`)
}
