import type { LiveCluster } from '../hosts/host.ts'
import { compareVersions, minor } from '../inventory/releases.ts'
import { type Problem, refused } from '../show/problem.ts'
import { listed } from '../show/text.ts'
import { serving, status } from './member.ts'

/** The newest version of each minor that members run, the oldest minor first. */
export const runningVersions = (cluster: LiveCluster): string[] => {
  const all = cluster.members.flatMap(host => status(host)?.version ?? []).sort(compareVersions)
  return all.filter((version, at) => minor(version) !== minor(all[at + 1] ?? ''))
}

/**
 * What to set etcd.version to where the members can't take what it says; undefined where they can. While they run two minor
 * versions both are free: the cluster keeps to the older one until its last member has left it (etcd docs, "Upgrade").
 */
export const versionInstead = (cluster: LiveCluster): string | undefined => {
  const running = runningVersions(cluster)
  return running.length && !running.some(version => minor(version) === minor(cluster.etcd.version))
    ? running.join(' or ')
    : undefined
}

export const isMixed = (cluster: LiveCluster): boolean => runningVersions(cluster).length > 1

/** Half-way between two minor versions: who runs what, and how to go on or back. */
export const twoWays = (cluster: LiveCluster): { what: string; next: string } | undefined => {
  const [older, newer] = runningVersions(cluster)
  if (!older || !newer) return
  const on = (version: string) => {
    const names = serving(cluster)
      .filter(host => minor(status(host)!.version) === minor(version))
      .map(({ name }) => name)
    return `${listed(names)} ${names.length > 1 ? 'run' : 'runs'} etcd ${version}`
  }
  return {
    what: `${on(newer)}, ${on(older)}`,
    next: `On: etcd.version ${newer}, then zx runbooks/10-upgrade.ts. Back: etcd.version ${older}, then zx runbooks/10-upgrade.ts --back`,
  }
}

/** What ends with the roll that takes the last members from the older of two minor versions; undefined for any other. */
export const lastWayBack = (cluster: LiveCluster): string | undefined => {
  const [oldest = '', newest] = runningVersions(cluster).map(minor)
  return newest === minor(cluster.etcd.version)
    ? `once every member runs ${newest}, there is no simple rollback to ${oldest}`
    : undefined
}

/** Members take only another patch of the minor version that they run. */
export const otherMinor = (cluster: LiveCluster): Problem | undefined => {
  const wanted = cluster.etcd.version
  const instead = versionInstead(cluster)
  const [member] = serving(cluster)
  if (!instead || !member) return
  const running = status(member)!.version
  return refused(`${member.name} runs etcd ${running}; ${wanted} is another minor version`, {
    because:
      compareVersions(running, wanted) < 0
        ? 'the way to another minor version has gates of its own'
        : `once all members run ${minor(running)}, an older minor version does not start with their data`,
    next: `zx runbooks/10-upgrade.ts${compareVersions(running, wanted) < 0 ? '' : ' --back'}; or set etcd.version to ${instead} in the inventory`,
  })
}
