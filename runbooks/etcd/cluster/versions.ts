import { type Advice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { listed } from '../../../lib/util/text.ts'
import { compareVersions, minor } from '../inventory/releases.ts'
import { type ClusterState, type Member, serving } from './state.ts'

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
export const wouldEndUpgrade = (state: ClusterState, members: Member[]): Problem | undefined => {
  const upgrade = unfinishedUpgrade(state)
  const differs = ({ status }: Member) => status && minor(status.version) !== minor(state.etcd.version)
  if (!upgrade || !members.some(differs)) return
  return refused(`An upgrade is not finished: ${upgrade.what}`, {
    because: 'only 10-upgrade changes the minor version of a running member',
    state: 'running members keep their version and settings',
    next: upgrade.next,
  })
}
