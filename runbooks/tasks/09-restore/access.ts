import { notice, type Problem, warning } from '../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { cannotReapplyAccess, reapplyAccess } from '../../13-client-access.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { MARK_RESTORED_ACCESS } from '../../etcd/clients/restored.ts'
import { clusterHasAuth, missingAuth, wantsAuth } from '../../etcd/clients/users.ts'
import type { RestoreRun } from './options.ts'
import type { RestoreMarker } from './progress.ts'

// Users, roles and the switch of authentication are a part of the data.

/** Whether authentication is on before the restore. Undefined if no member can report that. */
export async function authBefore({ cluster, options }: RestoreRun): Promise<boolean | undefined> {
  const isOn = await clusterHasAuth(cluster).catch(() => undefined)
  // A survivor has the newest state. If that has authentication on, there is nothing to switch.
  return isOn ?? (options.own.has('from-survivor') && wantsAuth(cluster) ? false : undefined)
}

/** For the question of a restore. It is a separate line, because --confirm-cluster and --dry-run do not show the question. */
export async function bringsBackAccess(cluster: Cluster): Promise<Problem> {
  if (!wantsAuth(cluster))
    return notice('The restore also brings back the users, roles and passwords of its data')
  const problem = await cannotReapplyAccess(cluster)
  if (!problem)
    return notice('The restore also applies access from the inventory: authentication, rights and passwords')
  return warning(`The restore cannot apply access from the inventory: ${problem.message}`, {
    next: 'if there is time, correct that first. Otherwise old rights and passwords work until you run 13-client-access',
  })
}

/** With `authentication: false`, no run switches it on again. Only a manifest shows the state in a snapshot. */
export async function endsAuth(
  { cluster }: RestoreRun,
  { manifest }: Snapshot,
): Promise<Problem | undefined> {
  if (manifest?.authentication || cluster.authentication || !(await clusterHasAuth(cluster))) return
  return warning(
    manifest?.authentication === false
      ? 'This snapshot has authentication off, so every certificate gets full access'
      : 'If this snapshot has authentication off, every certificate gets full access',
  )
}

/** Whether the restored users or the state of authentication can differ from the inventory. */
async function needsAccess(cluster: Cluster, hadAuth?: boolean): Promise<boolean> {
  if (!cluster.access) return Boolean(hadAuth) && cluster.authentication && !(await clusterHasAuth(cluster))
  // The snapshot can switch authentication on.
  return cluster.authentication || (await clusterHasAuth(cluster)) !== false
}

/** With this marker file, status fails until a run has applied `access`. Returns whether the file is needed. */
export async function markOldAccess(
  { cluster, change }: RestoreRun,
  members: Host[],
  hadAuth?: boolean,
): Promise<boolean> {
  if (!(await needsAccess(cluster, hadAuth))) return false
  await change(
    'Record that the users are those of the snapshot',
    members,
    host => host.change`${MARK_RESTORED_ACCESS}`,
  )
  return true
}

/** Returns what is left to do. A dry run has no restored users to compare. */
export async function applyAccess(
  run: RestoreRun,
  members: Host[],
  { hadAuth }: RestoreMarker,
): Promise<Problem | undefined> {
  const isMarked = await markOldAccess(run, members, hadAuth)
  if (run.options.dryRun) return
  if (isMarked) return reapplyAccess(run, hadAuth)
  // The old cluster may have had authentication, but no member could say so.
  if (hadAuth === undefined) await run.report(missingAuth(run.cluster))
}
