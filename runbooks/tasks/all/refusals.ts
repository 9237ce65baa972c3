import { firstFailure, stopIf } from '../../../lib/errors/problem.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { unfitForAuth } from '../../04-cluster.ts'
import { formerDirectory } from '../../08-backup.ts'
import { dataWithoutSettings } from '../../etcd/cluster/data-without-settings.ts'
import {
  hasManagedSettings,
  inspect,
  inspectMembers,
  isInFormedCluster,
  type Member,
} from '../../etcd/cluster/state.ts'
import { checkVersionsFirst } from '../../etcd/cluster/versions.ts'
import { backupScript } from '../../etcd/inventory/paths.ts'
import { confirmNewClientPort } from './ports.ts'

/** The cluster before the run. */
export type Before = 'new' | 'without-tls' | 'with-tls'

/** A member that has only lost its unit and its settings gets them from the chain. Only a member has the backup program. */
const hasUnknownData = async (member: Member) =>
  member.hasData && !hasManagedSettings(member) && !(await member.file(backupScript(member.cluster)))

/** The refusals of later runbooks that no earlier runbook of the chain lifts. @throws Problem exit 5 */
export async function checkBeforeFirstChange(run: Run): Promise<Before> {
  const formed = (await inspect(run.cluster)).members.filter(isInFormedCluster)
  await stopIf(formerDirectory(run), !formed.length && unfitForAuth(run.cluster))
  await confirmNewClientPort(run)
  await checkVersionsFirst(run)

  const members = await inspectMembers(run.members)
  // 02-unit would enable a unit next to that data.
  const otherData = await firstFailure((await hostsWhere(members, hasUnknownData)).map(dataWithoutSettings))
  await run.check('Check for data of another cluster', otherData ?? false)
  if (!formed.length) return 'new'
  return formed.every(({ tlsPhase }) => tlsPhase === 'tls') ? 'with-tls' : 'without-tls'
}
