import type { TlsPhase } from './etcd/config/etcd-yaml.ts'
import { effectiveUnit, unitValues } from './etcd/config/unit.ts'
import {
  compare,
  directory,
  type Host,
  inspectMember,
  isInFormedCluster,
  type KernelFeatures,
  MANAGED,
  type Member,
  noAutomaticRestart,
  noFile,
  notice,
  PREPARES_RESTORE,
  paths,
  type Resource,
  readAccount,
  runbook,
  serviceFile,
  sh,
  template,
  tlsPhaseFor,
  unit,
  zx,
} from './etcd/index.ts'
import { replacesUnit, settingsFiles } from './etcd/service/settings.ts'

// Creates the user etcd, and writes and enables etcd.service. Nothing starts or restarts: 04-cluster does that.
export default runbook(
  import.meta,
  {
    title: 'Unit',
    summary: 'Write and enable the systemd unit of etcd',
    changesOnly: 'members',
    examples: [
      'zx runbooks/02-unit.ts --dry-run  # show what would change',
      'zx runbooks/02-unit.ts            # write the unit; nothing restarts',
      'systemd-analyze security etcd.service  # on a member: about 1.1',
    ],
    next: zx('03-datadir'),
    exceptions: [PREPARES_RESTORE],
  },
  async run => {
    const { members, ensure, report } = run

    await ensure('Create the etcd system user', members, () => [etcdUser])
    await ensure('Write and enable the hardened unit', members, async host => {
      const member = await inspectMember(host)
      const resources = [directory('/etc/etcd'), ...etcdUnit(member, tlsPhaseFor(member))]
      const reason = reasonToPostpone(member)
      if (!reason) return resources
      if ((await compare(member, resources)).length) await report(notice(`${member.name}: ${reason}`))
      return []
    })
  },
)

/** The system user that runs etcd. */
export async function etcdUser(host: Host) {
  const { hasUser, hasGroup } = await readAccount(host, 'etcd')
  if (hasUser && hasGroup) return
  const home = host.cluster.etcd.dataBase
  const addUser = sh`useradd --system --gid etcd --home-dir ${home} --no-create-home --shell /usr/sbin/nologin`
  // Without the sync, a power cut could leave files with an ID that the recreated user does not get.
  const script = sh`
    ${hasGroup ? [] : sh`groupadd --system etcd`}
    ${hasUser ? [] : sh`${addUser} --comment ${MANAGED} etcd`}
    sync /etc`
  return { resource: hasUser ? 'group etcd' : 'user etcd', how: 'create', script }
}

/** etcd.service. On a member that has not joined yet, it is not enabled: 11-members does that after the promotion. */
export function etcdUnit(member: Member, phase: TlsPhase): Resource[] {
  const { cluster } = member
  const text = (kernel: KernelFeatures) =>
    template('etcd.service', { ...unitValues(cluster, member), ...kernel })
  const options = { restartsIfChanged: effectiveUnit, mayHide: replacesUnit(cluster) }
  const startsAtBoot = member.hasData || !(cluster.oldClusterUrl || cluster.members.some(isInFormedCluster))
  return [
    ...(cluster.etcd.style === 'flags'
      ? settingsFiles(member, phase)
      : [serviceFile('/etc/systemd/system/etcd.service', text, options)]),
    noFile(paths.removedClusterDropIn),
    noAutomaticRestart('etcd'),
    unit('etcd.service', startsAtBoot ? sh`systemctl enable etcd.service --no-reload` : undefined),
  ]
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
