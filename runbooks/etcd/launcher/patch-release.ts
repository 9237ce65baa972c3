import { notice, type Problem, runbookCommand } from '../../../lib/errors/problem.ts'
import { onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { hasQuorum } from '../cluster/quorum.ts'
import { type ClusterState, inspect, isInFormedCluster, membersOf, serving } from '../cluster/state.ts'
import { raisedAlarms } from '../cluster/writes.ts'
import { matchesRecordedChecksums } from '../install/manifest.ts'
import { installedEtcd } from '../install/release.ts'
import { releaseDirectory } from '../inventory/paths.ts'
import { checkVersion, compareVersions, minor } from '../inventory/releases.ts'
import type { Traits } from '../inventory/traits.ts'

// A newer patch release in the inventory waits for a run that installs it. Other runs use the release of the members.
// So a renewal, a backup or a repair needs neither an upgrade nor the new archive.

/** The newest release that a member runs or would start, if it is an earlier patch release than `etcd.version`. */
async function earlierRelease({ members, etcd }: ClusterState): Promise<string | undefined> {
  const managed = members.filter(member => member.hasManagedUnit)
  if (managed.some(({ status }) => status?.version === etcd.version)) return
  const installed = await onAll(managed, installedEtcd)
  const newest = [
    ...managed.flatMap(({ status }) => status?.version ?? []),
    ...installed.flatMap(({ version, isAssumed }) => (isAssumed ? [] : version)),
  ]
    .sort(compareVersions)
    .at(-1)
  if (!newest || minor(newest) !== minor(etcd.version) || checkVersion(newest).refuse) return
  return compareVersions(newest, etcd.version) < 0 ? newest : undefined
}

async function needsRepair(state: ClusterState): Promise<boolean> {
  if (!state.members.some(isInFormedCluster)) return false
  if (serving(state).length < state.members.length || !(await hasQuorum(state))) return true
  return raisedAlarms(state).then(
    alarms => alarms.length > 0,
    () => true,
  )
}

/** Whether a run with these purposes leaves `etcd.version` to a later run, and uses `version`. */
async function keeps(run: Run, purposes: Traits[], version: string): Promise<boolean> {
  const usesNew = (when: Traits['usesNewRelease']) => purposes.some(one => one.usesNewRelease === when)
  if (usesNew('always')) return false
  const state = await inspect(run.cluster)
  // The operator has not asked for a new default, and the mirror may lack it.
  if (state.hasDefaultVersion)
    return !purposes.some(one => one.appliesInventory === 'whole') || needsRepair(state)

  if (usesNew('if-named')) return false
  const members = reachable(membersOf(state, run.members))
  const isInstalled = members.every(member => member.isInstalled)
  if (usesNew('unless-repair') && (isInstalled || !(await needsRepair(state)))) return false
  // The inventory no longer has the checksum of the earlier release, so no member may need its archive.
  const directory = releaseDirectory(state, version)
  const hasRelease = await onAll(members, async member =>
    state.install.from === 'package'
      ? member.isInstalled
      : matchesRecordedChecksums(member, directory, `${directory}/.manifest`),
  )
  return hasRelease.every(Boolean)
}

/** Undefined unless the members have an earlier patch release. With `kept`, the run must call `useRelease`. */
export async function pendingRelease(
  run: Run,
  purposes: Traits[],
): Promise<{ kept?: string; remark?: Problem } | undefined> {
  const { etcd, hasDefaultVersion } = run.cluster
  const version = await earlierRelease(await inspect(run.cluster))
  if (!version) return
  if (await keeps(run, purposes, version))
    return {
      kept: version,
      remark: notice(`This run keeps etcd ${version}, which the members have`, {
        next: [`to install ${etcd.version}, once the cluster is healthy:`, runbookCommand('all')],
      }),
    }
  if (!hasDefaultVersion) return
  return {
    remark: notice(`The members have etcd ${version}, and the default is now ${etcd.version}`, {
      next: `to keep that release, set etcd.version to ${version}`,
    }),
  }
}

/** Replaces `etcd.version` for the rest of the run. */
export function useRelease({ cluster }: Run, version: string): void {
  // With a new default, the inventory is unchanged. So its checksum still belongs to the release of the members.
  cluster.override('etcd', cluster.hasDefaultVersion ? { version } : { version, sha256: {} })
  cluster.override('install', { packageVersion: undefined })
  cluster.facts.clear()
}
