import { firstFailure, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { isManaged, UNITS } from '../../../lib/resources/files.ts'
import { compare, type ResourcesOf } from '../../../lib/steps/ensure.ts'
import { except, type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { backUpAndFetch } from '../../etcd/backup/save.ts'
import { unsafeBackupDirectory, unsafeDirectories } from '../../etcd/cluster/directories.ts'
import { renamedCluster } from '../../etcd/cluster/identity.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import { reportDiagnosis } from '../../etcd/health/members.ts'
import { backupService } from '../../etcd/inventory/paths.ts'
import { checkGuards } from '../../etcd/launcher/exceptions.ts'
import { wouldBreakPrograms } from '../../etcd/service/pending-endpoints.ts'

/** No question may delay --now. So a member that would lose anything keeps its installed services. Returns the others. */
export async function withoutLosses({ report }: Run, members: Host[], resourcesOf: ResourcesOf) {
  const lost = await onAll(members, async member =>
    (await compare(member, await resourcesOf(member))).flatMap(({ losses = [] }) =>
      losses.flatMap(({ items }) => items),
    ),
  )
  const keeping = members.filter((_, at) => lost[at]!.length)
  await report(
    keeping.length > 0 &&
      warning(`The backup settings on ${names(keeping)} stay as they are`, {
        because: `this inventory would end ${listed([...new Set(lost.flat())])}`,
        next: [
          'if that is not your own edit, get the current inventory. Then run:',
          runbookCommand('08-backup'),
        ],
      }),
  )
  return except(members, keeping)
}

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
