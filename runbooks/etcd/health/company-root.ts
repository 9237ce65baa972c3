import { type Advice, type Problem, paste, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { asValue } from '../../../lib/ssh/read-error.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { wantsAuth } from '../clients/users.ts'
import { type ClusterState, serving } from '../cluster/state.ts'
import { clientCaFile, pair } from '../inventory/paths.ts'
import { isExternalCa } from '../pki/ca.ts'
import { rootAboveIntermediate } from '../pki/chain.ts'
import { shownName } from '../pki/losses.ts'
import { wantedCas } from '../pki/trusted-cas.ts'
import { authUnlessRejected } from './etcdctl-faults.ts'

// OpenSSL needs the root of an intermediate CA. But with that root, etcd accepts the certificates of all its intermediates.

/** The name of such a root, if a member has it. During the renewal of an expired issuer, its CA file is missing. */
export const installedCompanyRoot = async (cluster: Cluster): Promise<string | undefined> => {
  if (!isExternalCa(cluster, 'client')) return
  const rootOn = async (member: Host) => {
    const [pem = '', cas] = await Promise.all([pair('server').certificate, clientCaFile].map(member.text))
    return rootAboveIntermediate(pem, cas ?? attempt(() => wantedCas(cluster, 'client')) ?? '')
  }
  return (await onAll(reachable(cluster.members), rootOn)).find(root => root?.isTrusted)?.name
}

/** Undefined unless a member serves only TLS, and accepts its etcdctl. */
export const hasAuthOverTls = async (state: ClusterState): Promise<boolean | undefined> => {
  const member = serving(state).find(({ tlsPhase }) => tlsPhase === 'tls')
  return member && authUnlessRejected(member)
}

export const LIST_CLIENTS: Advice = [
  'list each client under access in the inventory, without authentication: false. For example:',
  paste('access: { billing: /billing/ }'),
]

/** For status and the end of all.ts, so it blocks no renewal and no repair. */
export const openToCompany = async (state: ClusterState): Promise<Problem | false> => {
  if (!isExternalCa(state, 'client')) return false
  // Authentication that cannot be read has its own finding.
  const [root, hasAuth] = await Promise.all([
    installedCompanyRoot(state),
    hasAuthOverTls(state).catch(asValue),
  ])
  return (
    root !== undefined &&
    hasAuth === false &&
    refused(
      `Every certificate below the root CA “${shownName(root)}” can delete all keys: authentication is off`,
      {
        kind: 'company-root',
        state: undefined,
        next: [
          wantsAuth(state) ? 'switch it on:' : [LIST_CLIENTS, 'Then switch authentication on:'],
          runbookCommand('13-client-access'),
        ],
      },
    )
  )
}
