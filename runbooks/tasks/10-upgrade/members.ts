import { failed, notice, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { type ClusterState, inspect, isStopped, type Member, serving } from '../../etcd/cluster/state.ts'
import { unfinishedUpgrade } from '../../etcd/cluster/versions.ts'
import { installedEtcd } from '../../etcd/install/release.ts'
import { minor } from '../../etcd/inventory/releases.ts'
import { leaderLast } from '../../etcd/service/restart.ts'
import { passwordsAtRisk } from './checks.ts'

// Which members still need the inventory's version.

/** Serving members with another version than the inventory's, with the leader last. */
export const onOtherVersion = (state: ClusterState): Member[] =>
  leaderLast(serving(state).filter(({ status }) => status!.version !== state.etcd.version))

/** A serving member needs more than a patch release. */
export const changesMinor = ({ status, cluster }: Member): boolean =>
  minor(status!.version) !== minor(cluster.etcd.version)

/** A canary with the new minor version stays the only canary, also for another patch release. */
export const membersToChange = ({ options }: Run<'canary'>, state: ClusterState): Member[] => {
  const members = onOtherVersion(state)
  if (!options.own.has('canary')) return members
  if (!members[0] || members.length < serving(state).length) return []
  return [members.find(member => !changesMinor(member)) ?? members[0]]
}

/** The unit of a member that does not serve starts another version, or shows no version. */
export const startsOtherVersion = async (member: Member): Promise<boolean> => {
  const { version, isAssumed } = await installedEtcd(member)
  return isAssumed || version !== member.cluster.etcd.version
}

/** A serving member that this run had to change still reports another version. */
export const unchangedMembers = async (run: Run<'canary'>) => {
  const members = membersToChange(run, await inspect(run.cluster))
  if (!members.length) return
  const versions = listed(members.map(({ name, status }) => `${name} runs ${status!.version}`))
  return failed(`The inventory has etcd ${run.cluster.etcd.version}, but ${versions}`, {
    next: runbookCommand('status'),
  })
}

/** A refusal if a member that does not serve may have another version. Otherwise a warning. */
export const skippedMembers = async ({ cluster, options }: Run<'back' | 'canary'>) => {
  const down = (await inspect(cluster)).members.filter(member => !member.status)
  if (!down.length) return
  const next = ['start them, then run the same command again:', runbookCommand('04-cluster')]
  // A dry run has not written the units of stopped members.
  const isPlanned = options.dryRun && options.own.has('back')
  const behind = await hostsWhere(
    options.own.has('canary') ? [] : down,
    async member => !isStopped(member) || (!isPlanned && startsOtherVersion(member)),
  )
  if (!behind.length) return warning(`Skipped members that are down: ${names(down)}`, { next })
  return refused(`etcd ${cluster.etcd.version} is not verified on ${names(behind)}`, {
    because: 'members that do not serve were skipped',
    state: 'the serving members need no further change',
    next,
  })
}

/** How to go on after a canary. */
export const remainingWork = (state: ClusterState) => {
  const mixed = unfinishedUpgrade(state)
  if (mixed)
    return [
      notice(`${mixed.what}. The cluster can run like this for days.`, { next: mixed.next }),
      passwordsAtRisk(state),
    ]
  const others = onOtherVersion(state)
  if (!others.length || others.length === serving(state).length) return
  return notice(`etcd ${state.etcd.version} does not run on ${names(others)} yet`, {
    next: runbookCommand('10-upgrade'),
  })
}
