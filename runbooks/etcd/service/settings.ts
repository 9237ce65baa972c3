import { file } from '../../../lib/resources/files.ts'
import { serviceFile } from '../../../lib/resources/namespaces.ts'
import { validUrls } from '../../../lib/steps/answers.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Loss } from '../../../lib/steps/losses.ts'
import { bootstrapToken } from '../cluster/bootstrap-token.ts'
import { hostIn } from '../cluster/member-list.ts'
import type { Member } from '../cluster/state.ts'
import type { TlsPhase } from '../config/etcd-yaml.ts'
import { type Settings, wantedSettings } from '../config/etcd-yaml.ts'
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
  const lossesOf = () => (member.status ? lostEndpoints(member.settings ?? {}, wantedSettings(input)) : [])
  return [
    // etcd refuses all clients if its settings name a missing list.
    ...(phase === 'plain' ? [] : [revocationList]),
    path === unitFile
      ? serviceFile(path, kernel => render(input, kernel), {
          restartsIfChanged: effective,
          lossesOf,
          mayOverrideVendorUnit: isPackagedOrAdopting(cluster),
        })
      : file(path, render(input), {
          group: ETCD_USER,
          mode: '0640',
          ...(path === environmentFile && { fromPackage: 'etcd-server' }),
          restartsIfChanged: effective,
          lossesOf,
        }),
  ]
}

/** A new client port and the end of plain http have their own questions, in all.ts and 06-tls. */
function lostEndpoints(before: Settings, after: Settings): Loss[] {
  const urls = (list: unknown) => validUrls(String(list).split(','))
  const forClients = (settings: Settings) => urls(settings['advertise-client-urls']).map(hostIn)
  const addresses = (settings: Settings) => [
    ...forClients(settings),
    ...urls(settings['initial-advertise-peer-urls']).map(hostIn),
  ]
  const metrics = (settings: Settings) => urls(settings['listen-metrics-urls'])
  const lost = (read: typeof metrics) => read(before).filter(one => !read(after).includes(one))
  return [
    {
      effect: 'etcd will no longer serve at',
      // Clients also lose an address that stays the peer address.
      items: [...lost(forClients), ...lost(addresses)],
      instead: 'if clients use that address, give them the new address first',
    },
    {
      effect: 'etcd will no longer serve metrics at',
      items: lost(metrics),
      instead:
        'if your monitoring uses that URL, check monitoring.from and etcd.metricsPort in the inventory',
    },
  ]
}

/** Whether another etcd.service is expected: the unit of etcd's package, or the unit that 17-adopt replaces. */
export function isPackagedOrAdopting({ install, adopting }: ClusterSpec): boolean {
  return install.from === 'package' || adopting === true
}
