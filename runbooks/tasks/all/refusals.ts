import { firstFailure } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { dataWithoutSettings } from '../../etcd/cluster/data-without-settings.ts'
import { hasManagedSettings, inspectMembers, type Member } from '../../etcd/cluster/state.ts'
import { checkVersionsFirst } from '../../etcd/cluster/versions.ts'
import { backupScript } from '../../etcd/inventory/paths.ts'

/** A member that has only lost its unit and its settings gets them from the chain. Only a member has the backup program. */
const hasUnknownData = async (member: Member) =>
  member.hasData && !hasManagedSettings(member) && !(await member.file(backupScript(member.cluster)))

/** The refusals of 03-datadir and 04-cluster that no earlier runbook of the chain lifts. @throws Problem exit 5 */
export async function refuseBeforeFirstChange(run: Run) {
  await checkVersionsFirst(run)

  const members = await inspectMembers(run.members)
  // 02-unit would enable a unit next to that data.
  const otherData = await firstFailure((await hostsWhere(members, hasUnknownData)).map(dataWithoutSettings))
  await run.check('Check for data of another cluster', otherData ?? false)
}
