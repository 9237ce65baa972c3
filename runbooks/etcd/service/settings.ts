import { file } from '../../../lib/resources/files.ts'
import { serviceFile } from '../../../lib/resources/namespaces.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { bootstrapToken } from '../cluster/bootstrap-token.ts'
import type { Member } from '../cluster/state.ts'
import type { TlsPhase } from '../config/etcd-yaml.ts'
import { STYLES } from '../config/styles.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import * as paths from '../inventory/paths.ts'
import { revocationList } from '../pki/revocation.ts'
import { discoverySettings } from './discovery.ts'

const { ETCD_USER, environmentFile, unitFile } = paths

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
      ? serviceFile(path, kernel => render(input, kernel), {
          restartsIfChanged: effective,
          mayOverrideVendorUnit: isPackagedOrAdopting(cluster),
        })
      : file(path, render(input), {
          group: ETCD_USER,
          mode: '0640',
          ...(path === environmentFile && { fromPackage: 'etcd-server' }),
          restartsIfChanged: effective,
        }),
  ]
}

/** Whether another etcd.service is expected: the unit of etcd's package, or the unit that 17-adopt replaces. */
export function isPackagedOrAdopting({ install, adopting }: ClusterSpec): boolean {
  return install.from === 'package' || adopting === true
}
