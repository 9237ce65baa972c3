import { notice } from '../lib/errors/problem.ts'
import { directory } from '../lib/resources/files.ts'
import { compare } from '../lib/steps/ensure.ts'
import { otherEtcdData } from './etcd/cluster/other-etcd.ts'
import { inspect, inspectMember, type Member, membersOf, tlsPhaseFor } from './etcd/cluster/state.ts'
import { etcdDirectory } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { etcdUnit, etcdUser } from './etcd/service/settings.ts'

export default runbook(
  import.meta,
  {
    title: 'Unit',
    summary: 'Write and enable the systemd unit of etcd',
    about: `
Writes and enables etcd.service. etcd runs in a sandbox, as its own user without privileges. The unit becomes active when
the member has joined a cluster with quorum (Type=notify). It restarts after a failure, but not after the member is removed.

This runbook starts and restarts nothing. 04-cluster starts the members. It also applies a changed unit to running members,
one at a time.

With etcd.style: flags, the settings are in the unit and depend on the certificates. Then 04-cluster writes the first unit.`,
    examples: [
      'zx runbooks/02-unit.ts --dry-run  # show what would change',
      'zx runbooks/02-unit.ts            # write the unit; nothing restarts',
      'systemd-analyze security etcd.service  # on a member: about 1.1',
    ],
    next: ['zx runbooks/03-datadir.ts'],
  },
  async run => {
    const { cluster, members, check, ensure, report } = run

    const state = await inspect(cluster)
    await check('Check for data of another etcd', otherEtcdData(membersOf(state, members)))

    await ensure('Create the etcd system user', members, member => [etcdUser(member)])
    await ensure('Write and enable the hardened unit', members, async host => {
      const member = await inspectMember(host)
      const resources = [directory(etcdDirectory), ...etcdUnit(member, tlsPhaseFor(member))]
      const reason = reasonToPostpone(member)
      if (!reason) return resources
      if ((await compare(member, resources)).length) await report(notice(`${member.name}: ${reason}`))
      return []
    })
  },
)

/** Why only 04-cluster may write this member's unit. */
function reasonToPostpone({ hasProcess, style, cluster }: Member) {
  if (hasProcess) return 'etcd is running, so 04-cluster applies the new unit'
  // A unit without its settings would lose the member's TLS phase.
  if (style && style !== cluster.etcd.style)
    return `its settings are still in style ${style}, so 04-cluster writes the unit`
  if (cluster.etcd.style === 'flags' && !cluster.members.some(member => member.tlsPhase))
    return 'the flags depend on the certificates, so 04-cluster writes the unit'
}
