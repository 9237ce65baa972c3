import { firstFailure, warning } from '../../../lib/errors/problem.ts'
import { isManaged, UNITS } from '../../../lib/resources/files.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { backUpAndFetch } from '../../etcd/backup/save.ts'
import { unsafeBackupDirectory, unsafeDirectories } from '../../etcd/cluster/directories.ts'
import { renamedCluster } from '../../etcd/cluster/identity.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import { reportDiagnosis } from '../../etcd/health/members.ts'
import { backupService } from '../../etcd/inventory/paths.ts'
import { checkGuards } from '../../etcd/launcher/exceptions.ts'
import { wouldBreakPrograms } from '../../etcd/service/pending-endpoints.ts'

/**
 * --now where a guard would refuse. It uses the installed backup service, because an old inventory could break that service.
 * Returns false if the usual steps must run: no guard would refuse, or the service must first be installed.
 */
export async function backUpIfGuardsRefuse(run: Run): Promise<boolean> {
  const refusal = await firstFailure(checkGuards(run, { guardWhenRunDirectly: wouldBreakPrograms }))
  if (!refusal) return false
  const members = (await inspectMembers(run.members)).filter(member => member.hasData || member.status)
  // These machines have no data of the inventory's cluster, and the refusal explains why.
  if (!members.length || renamedCluster(members[0]!.cluster)) throw refusal
  await run.report(warning(refusal.message, { ...refusal.details, state: undefined }))

  const ready = await hostsWhere(
    members,
    async member =>
      (await isManaged(member, UNITS + backupService)) && !(await unsafeBackupDirectory(member)),
  )
  if (!ready.length) {
    await run.check(
      'Check that root owns the directories',
      run.members.map(host => unsafeDirectories(host)),
    )
    return false
  }
  await reportDiagnosis(run)
  await backUpAndFetch(run, ready)
  return true
}
