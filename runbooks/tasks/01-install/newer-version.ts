import { warning } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspect, type Member, membersOf } from '../../etcd/cluster/state.ts'
import { wouldChangeVersion } from '../../etcd/cluster/versions.ts'
import { installedEtcd } from '../../etcd/install/release.ts'
import { binary } from '../../etcd/inventory/paths.ts'
import { compareVersions, minor } from '../../etcd/inventory/releases.ts'

const runsNewer = ({ status, cluster }: Member) =>
  status && compareVersions(status.version, cluster.etcd.version) > 0

/** The binary was upgraded by hand, in the directory of the inventory's version. An installation would downgrade it. */
const wasUpgradedInPlace = async (member: Member) =>
  (await installedEtcd(member)).path === binary(member.cluster, 'etcd')

/**
 * The members that may get the inventory's version. Only `10-upgrade --back` replaces a newer binary that a member runs.
 * Another runbook can be urgent, so it goes on without these members. @throws Problem exit 5 if 01-install runs alone
 */
export async function withoutNewerVersion(run: Run): Promise<Host[]> {
  const state = await inspect(run.cluster)
  const newer = membersOf(state, run.members).filter(runsNewer)
  const inPlace = await hostsWhere(newer, wasUpgradedInPlace)
  // The rollback of a minor upgrade may need 01-install first.
  const ahead = newer.filter(
    one => inPlace.includes(one) || minor(one.status!.version) === minor(state.etcd.version),
  )
  const refusal = wouldChangeVersion(state, run.isIncluded ? inPlace : ahead)
  if (!refusal) return run.members
  if (!run.isIncluded) await run.check('Check that the members can run this version', refusal)
  await run.report(warning(refusal.message, refusal.details))
  return run.members.filter(host => !inPlace.some(({ name }) => name === host.name))
}
