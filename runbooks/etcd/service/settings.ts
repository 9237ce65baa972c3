import { directory, file, noFile } from '../../../lib/resources/files.ts'
import { serviceFile } from '../../../lib/resources/namespaces.ts'
import { unit } from '../../../lib/resources/systemd.ts'
import { user } from '../../../lib/resources/users.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { bootstrapToken } from '../cluster/bootstrap-token.ts'
import { inspectMember, isEstablished, type Member, tlsPhaseFor } from '../cluster/state.ts'
import type { Settings, TlsPhase } from '../config/etcd-yaml.ts'
import { STYLES } from '../config/styles.ts'
import { template } from '../config/template.ts'
import { effectiveUnit, renderUnit } from '../config/unit.ts'
import { wrapperValues } from '../install/etcdctl-wrapper.ts'
import { etcdBinaries } from '../install/release.ts'
import * as paths from '../inventory/paths.ts'
import { revocationList } from '../pki/revocation.ts'
import { loadedCas } from '../pki/trusted-cas.ts'
import { discoverySettings } from './discovery.ts'

// The resources of a member. ../config renders their texts.

const { configFile, ETCD_USER, environmentFile, UNIT, unitFile } = paths

/** The system user that runs etcd. */
export const etcdUser = ({ cluster }: Host): Resource => user(ETCD_USER, cluster.etcd.dataBase)

/** The directories for the data and the write-ahead log. Only the etcd user can read them. */
export const dataDirectories = (host: Host): Resource[] => {
  const { cluster } = host
  const wal = paths.walDirectory(cluster, host)
  return [cluster.etcd.dataBase, paths.dataDirectory(cluster, host), ...(wal ? [wal] : [])].map(path =>
    directory(path, { owner: ETCD_USER, mode: '0700' }),
  )
}

/** The file with a member's settings, which is the unit in style `flags`. `joining` replaces `initial-cluster`. */
export const settingsFiles = (
  member: Member,
  phase: TlsPhase,
  joining = discoverySettings(member),
): Resource[] => {
  const { cluster } = member
  const { path, effective, render } = STYLES[cluster.etcd.style]
  // Member IDs are derived from the token, so a member that starts late needs the same token.
  const etcd = { ...cluster.etcd, token: bootstrapToken(cluster) ?? cluster.etcd.token }
  const input = { cluster: { ...cluster, etcd }, member, phase, joining }
  return [
    // etcd refuses all clients if its settings name a missing list.
    ...(phase === 'plain' ? [] : [revocationList]),
    path === unitFile
      ? serviceFile(path, kernel => render(input, kernel), { effective })
      : file(path, render(input), {
          group: ETCD_USER,
          mode: '0640',
          ...(path === environmentFile && { from: 'etcd-server' }),
          effective,
        }),
  ]
}

/** etcd.service. On a member that has not joined yet, it is not enabled: 11-members does that after the promotion. */
export const etcdUnit = (member: Member, phase: TlsPhase, joining?: Settings): Resource[] => [
  ...(member.cluster.etcd.style === 'flags'
    ? settingsFiles(member, phase, joining)
    : [
        serviceFile(unitFile, kernel => renderUnit(member.cluster, member, kernel), {
          effective: effectiveUnit,
        }),
      ]),
  noFile(paths.removalGuardFile),
  unit(UNIT, { atBoot: member.hasData || !member.cluster.members.some(isEstablished) }),
]

/** The settings, the unit, and no files of another style. In this order, etcd can start after a kill at any point. */
export const settingsAndUnit = (member: Member, phase: TlsPhase, joining?: Settings): Resource[] => {
  const { style } = member.cluster.etcd
  return [
    directory(paths.etcdDirectory),
    ...(style === 'flags' ? [] : settingsFiles(member, phase, joining)),
    ...etcdUnit(member, phase, joining),
    ...[configFile, environmentFile].filter(path => path !== STYLES[style].path).map(path => noFile(path)),
    loadedCas,
  ]
}

/** Everything that takes effect when the member restarts. That includes the distribution's etcd package. */
export const memberSettings = async (
  host: Host,
  { plaintext, phase, joining }: { plaintext?: boolean; phase?: TlsPhase; joining?: Settings } = {},
): Promise<Resource[]> => {
  const member = await inspectMember(host)
  return [
    ...(member.cluster.install.from === 'package' ? etcdBinaries(member) : []),
    ...settingsAndUnit(member, phase ?? tlsPhaseFor(member, plaintext), joining),
  ]
}

/** The wrapper that gives operators etcdctl with endpoints and certificates. */
export const etcdctls = (member: Member): Resource => {
  const values = wrapperValues(member.cluster, member, member.tlsPhase ?? 'tls')
  return file(paths.wrapperFile(member.cluster), template('etcdctls.sh', values), { mode: '0755' })
}
