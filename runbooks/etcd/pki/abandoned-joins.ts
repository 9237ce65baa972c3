import { join } from 'node:path'
import { type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { type Cluster, onAll, reachable } from '../../../lib/steps/host.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { LOCAL_RECORD, localRecord } from './local-record.ts'
import { revokedOnMembers } from './revocation.ts'
import { recordOn } from './serial-record.ts'

/**
 * A warning for each machine outside the inventory that has only unconfirmed certificates.
 * A staging copy that shares this directory looks the same, so the operator decides.
 */
export const abandonedJoins = async (cluster: Cluster): Promise<Problem[]> => {
  const local = attempt(() => localRecord(cluster)) ?? []
  const [onMembers, revoked] = await Promise.all([
    onAll(reachable(cluster.members), recordOn),
    revokedOnMembers(cluster),
  ])
  const record = [...local, ...onMembers.flat()]
  const confirmed = record.filter(({ kind, isUnconfirmed }) => kind === 'member' && !isUnconfirmed)
  const known = [...cluster.members, ...confirmed].map(({ name }) => name)
  const valid = local.filter(
    ({ kind, name, serial, isRetired }) =>
      kind === 'member' && !known.includes(name) && !isRetired && !revoked.includes(serial),
  )
  return [...new Set(valid.map(({ name }) => name))].map(name =>
    warning(`${name} is not a member, but may have a valid admin certificate`, {
      because: 'this cluster’s CA has signed certificates for it, for example in a join that was interrupted',
      next: [
        `unless ${name} belongs to a staging copy with the same pki/, mark its certificates, and revoke them:`,
        command`sed -i.old -E ${`/^${name} /s/( retired)? unconfirmed$/ retired unconfirmed/`} ${join(cluster.pki.directory, LOCAL_RECORD)}`,
        runbookCommand('13-client-access'),
      ],
    }),
  )
}
