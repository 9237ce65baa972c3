import { type Problem, refused, zx } from '../../../lib/errors/problem.ts'
import { onAll } from '../../../lib/steps/host.ts'
import { type ClusterState, isInFormedCluster, type Member, serving } from '../cluster/state.ts'
import { installedEtcd } from '../install/release.ts'
import { compareVersions, minor } from '../inventory/releases.ts'
import { setDataAside } from './data.ts'

// Only 10-upgrade changes the minor version of a member that has data.

type MemberVersion = { member: Member; version: string }

/** The versions of the serving members. If none serves, each member with data counts with the version in its unit. */
const versionsOf = (state: ClusterState): Promise<MemberVersion[]> =>
  onAll(serving(state).length ? serving(state) : state.members.filter(isInFormedCluster), async member => ({
    member,
    version: member.status?.version || (await installedEtcd(member)).version,
  }))

/** The member with the newest version, unless a member has the minor version of etcd.version. */
const otherVersion = async (state: ClusterState): Promise<MemberVersion | undefined> => {
  const all = await versionsOf(state)
  if (all.some(({ version }) => minor(version) === minor(state.etcd.version))) return
  return all.toSorted((a, b) => compareVersions(b.version, a.version))[0]
}

const difference = ({ member, version }: MemberVersion): string =>
  `${member.name} ${member.status ? 'runs' : 'has the data of'} etcd ${version}; ${member.cluster.etcd.version} is another minor version`

/** The members have a newer minor version than the inventory. */
export const newerData = async (state: ClusterState): Promise<Problem | undefined> => {
  const found = await otherVersion(state)
  if (!found || compareVersions(found.version, state.etcd.version) < 0) return
  return refused(difference(found), {
    because: `once all members run ${minor(found.version)}, an older minor version does not start with their data`,
    next: [
      `your inventory may be old. Update it, or set etcd.version to ${found.version}.`,
      serving(state).length
        ? ['Only for a downgrade on purpose:', zx('10-upgrade', '--back')]
        : [
            'Only to restore a backup with the older version, first rename the data:',
            state.members.filter(isInFormedCluster).map(member => setDataAside(member, 'newer')),
          ],
    ],
  })
}

/** The inventory has a newer minor version than the members. */
export const pendingUpgrade = async (state: ClusterState): Promise<Problem | undefined> => {
  const found = await otherVersion(state)
  if (!found || compareVersions(found.version, state.etcd.version) > 0) return
  const undo = `set etcd.version to ${found.version} in the inventory`
  return refused(difference(found), {
    because: 'a minor upgrade needs its own checks',
    next:
      serving(state).length === state.members.length
        ? [zx('10-upgrade'), `or ${undo}`]
        : `${undo}, and run the same command again. Upgrade when all members serve`,
  })
}
