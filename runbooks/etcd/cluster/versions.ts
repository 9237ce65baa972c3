import { type Advice, type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { prefixLeak, releaseWithoutLeak } from '../inventory/prefix-leak.ts'
import { compareVersions, minor } from '../inventory/releases.ts'
import { type ClusterState, inspect, isStopped, type Member, membersOf, serving } from './state.ts'

/** The newest running version of each minor version, in ascending order. */
export const runningVersions = ({ members }: ClusterState): string[] => {
  const all = members.flatMap(({ status }) => status?.version ?? []).sort(compareVersions)
  return all.filter((version, at) => minor(version) !== minor(all[at + 1] ?? ''))
}

/** Whether the members run more than one minor version. */
export const isMixed = (state: ClusterState): boolean => runningVersions(state).length > 1

/** For a mixed cluster: which member runs which version, and how to finish or roll back the upgrade. */
export const unfinishedUpgrade = (state: ClusterState): { what: string; next: Advice } | undefined => {
  const [older, newer] = runningVersions(state)
  if (!older || !newer) return
  const membersOn = (version: string) => {
    const names = serving(state)
      .filter(({ status }) => minor(status!.version) === minor(version))
      .map(({ name }) => name)
    return `${listed(names)} ${names.length > 1 ? 'run' : 'runs'} etcd ${version}`
  }
  return {
    what: `${membersOn(newer)}, ${membersOn(older)}`,
    next: [
      `To finish, set etcd.version to ${newer} and run:`,
      runbookCommand('10-upgrade'),
      `To roll back, set etcd.version to ${older} and run:`,
      runbookCommand('10-upgrade', '--back'),
    ],
  }
}

/** In a mixed cluster, the inventory's settings would change the minor version of these members. Only 10-upgrade may. */
const wouldEndUpgrade = (state: ClusterState, members: Member[]): Problem | undefined => {
  const upgrade = unfinishedUpgrade(state)
  const differs = ({ status }: Member) => status && minor(status.version) !== minor(state.etcd.version)
  if (!upgrade || !members.some(differs)) return
  return refused(`An upgrade is not finished: ${upgrade.what}`, {
    because: 'only 10-upgrade changes the minor version of a running member',
    state: 'running members keep their version and settings',
    next: upgrade.next,
  })
}

/** The refusal for an inventory whose version is older than this running version. */
export const olderInventory = (state: ClusterState, running: string): Problem => {
  const wanted = state.etcd.version
  // During an upgrade, --back leads only to the old minor version.
  const canGoBack = !isMixed(state) || minor(wanted) !== minor(running)
  return refused(`etcd.version is ${wanted}, which is older than the running etcd ${running}`, {
    state: 'running members keep their version and settings',
    next: [
      `your inventory may be old. Update it, or set etcd.version to ${running}.`,
      canGoBack && ['Only for a downgrade on purpose:', runbookCommand('10-upgrade', '--back')],
    ],
  })
}

/** An old inventory must not undo a patch release. A change that a killed run has not verified may be undone. */
const wouldDowngrade = (state: ClusterState, members: Member[]): Problem | undefined => {
  const newest = members
    .flatMap(({ status, hasUnverifiedChange }) => (status && !hasUnverifiedChange ? status.version : []))
    .sort(compareVersions)
    .at(-1)
  if (!newest || minor(newest) !== minor(state.etcd.version)) return
  return compareVersions(newest, state.etcd.version) > 0 ? olderInventory(state, newest) : undefined
}

/** The inventory's settings would give these running members a version that only 10-upgrade may give them. */
export const wouldChangeVersion = (state: ClusterState, members: Member[]): Problem | undefined =>
  wouldEndUpgrade(state, members) ?? wouldDowngrade(state, members)

/** For a runbook that changes hosts before it includes 04-cluster. A stopped member starts first. @throws Problem exit 5 */
export async function checkVersionsFirst(run: Run) {
  const state = await inspect(run.cluster)
  const members = membersOf(state, run.members)
  const refusal = wouldChangeVersion(state, members)
  if (refusal && !members.some(member => member.hasData && isStopped(member)))
    await run.check('Check that the members can run this version', refusal)
}

/** A warning while a member runs a version that leaks keys. If the inventory chooses such a version, it has its own warning. */
export const leakingMembers = (state: ClusterState, hasAuth = state.authentication): Problem | undefined => {
  const isKnown = state.authentication && prefixLeak(state, state.etcd.version)
  const version = serving(state)
    .map(({ status }) => status!.version)
    .find(one => prefixLeak(state, one))
  if (!version || !hasAuth || isKnown) return
  return warning(prefixLeak(state, version)!, {
    next: `upgrade to etcd ${releaseWithoutLeak(version)}: see docs/runbooks/10-upgrade.md`,
  })
}
