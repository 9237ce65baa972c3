import { paste } from '../../../lib/errors/advice.ts'
import { notice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { onAll } from '../../../lib/steps/host.ts'
import { hasQuorum } from '../cluster/quorum.ts'
import { renameByHand } from '../cluster/renamed-data.ts'
import { type ClusterState, isInFormedCluster, type Member, serving } from '../cluster/state.ts'
import { installedEtcd } from '../install/release.ts'
import { compareVersions, DEFAULT_VERSION, minor } from '../inventory/releases.ts'

// Only 10-upgrade changes the minor version of a member that has data.

type MemberVersion = { member: Member; version: string }

/** The version that the member runs, or that its unit starts. Undefined if it has lost that unit or its package. */
const versionOf = async (member: Member): Promise<string | undefined> => {
  if (member.status?.version) return member.status.version
  const { version, isAssumed } = await installedEtcd(member)
  return isAssumed ? undefined : version
}

/** The versions of the serving members. If none serves, each member with data counts. */
const versionsOf = async (state: ClusterState): Promise<MemberVersion[]> => {
  const members = serving(state).length ? serving(state) : state.members.filter(isInFormedCluster)
  const versions = await onAll(members, versionOf)
  return versions.flatMap((version, at) => (version ? { member: members[at]!, version } : []))
}

/** The member with the newest version, unless a member has the minor version of etcd.version. */
const otherVersion = async (state: ClusterState): Promise<MemberVersion | undefined> => {
  const all = await versionsOf(state)
  if (all.some(({ version }) => minor(version) === minor(state.etcd.version))) return
  return all.toSorted((a, b) => compareVersions(b.version, a.version))[0]
}

/**
 * The version of a member with data, if etcd.version is another minor version. Such a member keeps its packages and its
 * unit. It also keeps its settings, because their names depend on the version.
 */
export const keptVersion = async (member: Member): Promise<string | undefined> => {
  if (!isInFormedCluster(member)) return
  const version = (await versionOf(member)) ?? (await otherVersion(member.cluster))?.version
  return version && minor(version) !== minor(member.cluster.etcd.version) ? version : undefined
}

/** A notice for a member with a `keptVersion`. */
export const keepsVersion = async (member: Member): Promise<Problem | undefined> => {
  const version = await keptVersion(member)
  if (!version) return
  return notice(
    `${member.name} keeps etcd ${version}. Only 10-upgrade changes the minor version of a member with data.`,
    {
      next: `only to repair its files, set etcd.version to ${version} and run the same command again`,
    },
  )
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
      (await hasQuorum(state))
        ? ['Only for a downgrade on purpose:', runbookCommand('10-upgrade', '--back')]
        : [
            'Only to restore a backup with the older version, first rename the data.',
            renameByHand(state.members.filter(isInFormedCluster), {
              suffix: 'newer',
              stop: 'systemctl stop etcd',
            }),
          ],
    ],
  })
}

/** The inventory has a newer minor version than the members. */
export const pendingUpgrade = async (state: ClusterState): Promise<Problem | undefined> => {
  const found = await otherVersion(state)
  if (!found || compareVersions(found.version, state.etcd.version) > 0) return
  const wanted = state.etcd.version
  const upgrade = runbookCommand('10-upgrade')
  const keep = [
    `To keep this version, set etcd.version to ${found.version} in the inventory, and run the same command again:`,
    paste(`etcd: { version: ${found.version} }`),
  ]
  return refused(difference(found), {
    because: [
      'a minor upgrade needs its own checks',
      ...(wanted === DEFAULT_VERSION ? [`An inventory without etcd.version asks for ${wanted}`] : []),
    ].join('. '),
    next:
      serving(state).length === state.members.length
        ? [`To upgrade to ${wanted}:`, upgrade, keep]
        : [keep, `Upgrade to ${wanted} when all members serve: undo that edit, and run 10-upgrade.`],
  })
}
