import { notice, runbookCommand } from '../../../lib/errors/problem.ts'
import { unit } from '../../../lib/resources/systemd.ts'
import { compare, type Resource, type ResourcesOf } from '../../../lib/steps/ensure.ts'
import type { Run } from '../../../lib/steps/run.ts'
import type { Script } from '../../../lib/steps/script.ts'
import { inspectMember, isInFormedCluster, type Member } from '../../etcd/cluster/state.ts'
import { keepsVersion } from '../../etcd/health/minor-version.ts'
import { UNIT } from '../../etcd/inventory/paths.ts'

// What 02-unit leaves to later runbooks.

/** Also leaves out a member with another minor version or style. A unit that differs there is reported. */
export function exceptOnRunningMembers(run: Run, resourcesOf: (member: Member) => Resource[]): ResourcesOf {
  return async host => {
    const member = await inspectMember(host)
    const resources = resourcesOf(member)
    const oldVersion = await keepsVersion(member)
    const reason = reasonToPostpone(member)
    if (!oldVersion && !reason) return resources
    if (!(await compare(member, resources)).length) return []
    await run.report(oldVersion ?? notice(`${member.name}: ${reason}`))
    if (member.hasProcess && !oldVersion)
      run.suggest(['the new unit is not applied yet. To apply it:', runbookCommand('04-cluster')])
    return []
  }
}

/** Why only 04-cluster may write this member's unit. */
function reasonToPostpone({ hasProcess, style, cluster }: Member) {
  if (hasProcess) return 'etcd is running, so 04-cluster applies the new unit'
  // A unit without its settings would lose the member's TLS phase.
  if (style && style !== cluster.etcd.style)
    return `its settings are still in style ${style}, so 04-cluster writes the unit`
  if (cluster.etcd.style === 'flags' && !cluster.members.some(member => member.tlsPhase))
    return 'the flags depend on the certificates, so 04-cluster writes the unit'
}

/** The unit of an empty member of an existing cluster is enabled after its promotion, by 11-members or 16-move. */
export function enabledUnlessJoining({ hasData, cluster }: Member, enable: Script): Resource {
  const isJoining = !hasData && (cluster.runState.oldClusterUrl || cluster.members.some(isInFormedCluster))
  return unit(UNIT, isJoining ? undefined : enable)
}
