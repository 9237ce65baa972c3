import { notice, type Problem, refused, warning } from '../../../../../lib/errors/problem.ts'
import { ifUnread } from '../../../../../lib/ssh/read-error.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../../../lib/util/text.ts'
import { isOutage } from '../../../cluster/outage.ts'
import { electionTimeout } from '../../../cluster/quorum.ts'
import { inventoryQuota, quotaOf } from '../../../cluster/quota.ts'
import { type ClusterState, inspect, type Member, membersOf, serving } from '../../../cluster/state.ts'
import { hasCorruptAlarm, refusesWrites } from '../../../cluster/writes.ts'
import type { ClusterSpec } from '../../../inventory/cluster.ts'
import { isAtLeast, supports } from '../../../inventory/releases.ts'
import { memberToSearch } from '../../search.ts'
import { isAuthEnabled } from '../../users.ts'
import { endPause, repeatInPause } from './commands.ts'
import { hasPatroniNodes, mayPause, ownPauses, pause, pauseIfPossible } from './pause.ts'
import { canDemote, findPatroni, type Patroni } from './search.ts'

// When Patroni demotes PostgreSQL, and the advice for its operator.

/** The first release of each series that repeats a lease renewal after a lost token or `Unavailable` (Patroni #3580, #3562). */
const RENEWAL_FIX = ['3.3.9', '4.0.8', '4.1.1']
/** These releases also repeat it after `not a primary lessor` (Patroni #3595). That error is rare, so no guard needs them. */
const ADVISED = ['3.3.10', '4.0.10', '4.1.3']

export const describePause = ({ prefix }: Patroni) =>
  `Patroni (${prefix}) is paused, so PostgreSQL has no automatic failover`

export const outdatedNodes = ({ nodes }: Patroni) =>
  nodes.filter(({ version }) => !isAtLeast(version, RENEWAL_FIX))

/** `Patroni 3.0.2 (/service/main/)` */
export const describeOutdated = (patroni: Patroni) =>
  `Patroni ${listedFew([...new Set(outdatedNodes(patroni).map(({ version }) => version))])} (${patroni.prefix})`

const versionsOf = (members: Member[]) => members.map(({ status }) => status!.version)

/** The planned or running etcd version that needs a token to renew a lease, if any. */
const strictVersion = (state: ClusterState) =>
  [state.etcd.version, ...versionsOf(serving(state))].find(version =>
    supports(version, 'authenticatedKeepAlive'),
  )

const UPGRADE = `upgrade Patroni with pip (fixed in ${listed(ADVISED)}, but not in the packages of Debian 12 and 13)`
export const UPGRADE_OR_PAUSE = `${UPGRADE}. Until then, pause Patroni before you restart or reboot a member`

/** A warning for a cluster where authentication is on, or is about to be switched on. */
export const outdatedPatroni = (state: ClusterState, clusters: Patroni[]): Problem | undefined => {
  const version = strictVersion(state)
  const outdated = clusters.filter(patroni => outdatedNodes(patroni).length)
  if (!version || !outdated.length) return
  return warning(
    `With authentication on, ${listed(outdated.map(describeOutdated))} can demote PostgreSQL when a member with etcd ${version} restarts`,
    { next: UPGRADE_OR_PAUSE },
  )
}

/** The known reason why a stop fails a lease renewal of these outdated clusters, if any. */
const whyOutdatedFails = async (member: Member, clusters: Patroni[]) => {
  const version = strictVersion(member.cluster)
  if (version && (await isAuthEnabled(member).catch(ifUnread(true))))
    return `etcd ${version} needs a valid token to renew a lease. The next member may reject the token, and this Patroni does not log in again`
  // etcd closes one listen address at a time, each within its ReqTimeout. Its gateway may depend on the first address.
  const seconds = 5 + 2 * electionTimeout(member)
  if (clusters.some(({ retryTimeout }) => retryTimeout <= seconds))
    return `a stopping member can fail requests for ${seconds} s, which uses up Patroni's retry_timeout. This Patroni does not try another member`
}

/** The clusters whose Patroni can demote PostgreSQL when these serving members stop, unless it is paused. */
const affectedBy = async (state: ClusterState, stopping: Member[], allowDowntime: boolean) => {
  const member = await memberToSearch(state)
  const { clusters = [], unread } = (member && (await findPatroni(member))) ?? {}
  const oldEtcd = versionsOf(stopping).find(version => !supports(version, 'gracefulStop'))
  const hitsAll = Boolean(oldEtcd) || isOutage(state, allowDowntime)
  const affected = clusters.filter(patroni => hitsAll || outdatedNodes(patroni).length)
  return { member, unread, oldEtcd, hitsAll, affected }
}

/** Without a leader, there is no primary to demote. */
const getsPause = (cluster: ClusterSpec, { prefix, hasLeader }: Patroni) =>
  hasLeader && mayPause(cluster, prefix)

/** A pause is a write. So it cannot come before a larger quota, or before the replacement of a corrupt member. */
const repairsAlarm = async (state: ClusterState, stopping: Member[]) =>
  stopping.some(member => quotaOf(member) < inventoryQuota(state)) || hasCorruptAlarm(state)

/** Call it inside a step, before these members stop. Returns whether it has waited. With --allow-downtime, a pause may fail. */
export async function pauseBeforeStop(
  { cluster, options, report }: Run,
  hosts: Host[] = cluster.members,
): Promise<boolean> {
  if (!hasPatroniNodes(cluster)) return false
  const state = await inspect(cluster)
  const stopping = membersOf(state, hosts).filter(({ status }) => status)
  if (!stopping.length) return false
  if (isOutage(state, options.allowDowntime)) cluster.runState.hadOutage = true
  const { affected } = await affectedBy(state, stopping, options.allowDowntime)
  const due = affected.filter(patroni => canDemote(patroni) && getsPause(cluster, patroni))
  // `demotionRisk` decides whether members may stop without a pause.
  if (!due.length || (await refusesWrites(state))) return false
  for (const { prefix } of due) {
    const problem = await (options.allowDowntime ? pauseIfPossible : pause)(cluster, prefix)
    if (problem) await report(warning(`${problem.message}. The run can demote PostgreSQL`))
  }
  return true
}

/**
 * Refuses to stop these serving members if that can demote PostgreSQL: see docs/patroni.md. `allowDowntime` only warns.
 * With `pauses`, the caller calls `pauseBeforeStop`.
 */
export const demotionRisk = async (
  state: ClusterState,
  allowDowntime: boolean,
  { stopping = serving(state), pauses = true } = {},
): Promise<Problem | undefined> => {
  // The restart may be the cure for a cluster that cannot answer, so `unread` is only a warning.
  const { member, unread, oldEtcd, hitsAll, affected } = await affectedBy(state, stopping, allowDowntime)
  if (!member) return
  const own = await ownPauses(state).catch((): string[] => [])
  for (const patroni of affected.filter(({ isPaused, prefix }) => isPaused && !own.includes(prefix)))
    state.reminders.set(patroni.prefix, [`${describePause(patroni)}.`, endPause([patroni.prefix])])
  const active = affected.filter(canDemote)
  const noWrites = active[0] && (await refusesWrites(state))
  const atRisk = active.filter(patroni => !pauses || noWrites || !getsPause(state, patroni))
  const prefixes = listedFew(active.map(({ prefix }) => prefix))
  if (!atRisk.length)
    return (
      unread ??
      (active[0] &&
        notice(`The run pauses Patroni (${prefixes}) while members stop, so it does not demote PostgreSQL`))
    )

  const described = atRisk.map(hitsAll ? ({ prefix }) => `Patroni (${prefix})` : describeOutdated)
  const message = `${listed(described)} can demote PostgreSQL when a member stops`
  const because = oldEtcd
    ? `etcd ${oldEtcd} aborts open requests when it stops (fixed in 3.5.18). Patroni does not repeat an aborted lease renewal`
    : await whyOutdatedFails(member, atRisk)
  if (!because && !hitsAll) return unread ?? warning(`In rare cases, ${message}`, { next: UPGRADE_OR_PAUSE })
  const noPause = noWrites && 'Patroni cannot be paused while etcd refuses writes'
  if (allowDowntime || (noWrites && (await repairsAlarm(state, stopping))))
    return warning(message, { because: noPause ?? unread?.message })
  return refused(message, {
    because,
    state: 'this step has not stopped a member',
    next: noWrites
      ? [`${noPause}. Accept a demotion with --allow-downtime, or repair etcd first:`, noWrites.details.next]
      : [
          `${oldEtcd ? '' : `${UPGRADE}, `}accept a demotion with --allow-downtime, or pause Patroni.`,
          repeatInPause(atRisk.map(({ prefix }) => prefix)),
        ],
  })
}
