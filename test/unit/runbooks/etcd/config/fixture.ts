import type { TlsPhase } from '../../../../../runbooks/etcd/config/etcd-yaml.ts'
import { STYLES } from '../../../../../runbooks/etcd/config/styles.ts'
import type { ClusterSpec, EtcdStyle } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { unitFile } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'

export const STYLE_NAMES: EtcdStyle[] = ['file', 'env', 'flags']
export const VERSIONS = ['3.4.23', '3.5.16', '3.5.33', '3.6.14', '3.7.4']

/** The input for rendering the settings of etcd1. */
export const input = (etcd: Partial<ClusterSpec['etcd']>, phase: TlsPhase = 'tls') => {
  const all = cluster(etcd)
  return { cluster: all, member: all.members[0]!, phase }
}

/** The unit and the settings file of etcd1, by path. */
export const written = (
  style: EtcdStyle,
  phase: TlsPhase,
  etcd: Partial<ClusterSpec['etcd']> = {},
): Record<string, string> => {
  const settings = input({ ...etcd, style }, phase)
  const { path, render } = STYLES[style]
  return { [unitFile]: STYLES.flags.render(settings), [path]: render(settings) }
}
