import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { caPaths, loadCa, trustBundle } from '../../../lib/pki/ca.ts'
import { issue } from '../../../lib/pki/issue.ts'
import { revealKey } from '../../../lib/pki/keys.ts'
import { clientSpec } from '../../../lib/pki/profiles.ts'
import type { Identity } from './gateway.ts'

/**
 * A client certificate of the cluster's own CA; undefined while there is none. No user's name is in it by default: the
 * gateway refuses callers whose certificate has one, once authentication is on.
 */
export const identityFor = async (
  cluster: ClusterSpec,
  user = 'load test',
): Promise<Identity | undefined> => {
  try {
    const authority = loadCa(caPaths(cluster, 'client'), new Date())
    const { certificate, key } = await issue(clientSpec(cluster, user), authority, new Date())
    return { ca: trustBundle(authority.files), certificate, key: revealKey(key).toString() }
  } catch {
    return undefined
  }
}
