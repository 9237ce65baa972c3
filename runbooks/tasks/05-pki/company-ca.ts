import { type Problem, refused, warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { wantsAuth } from '../../etcd/clients/users.ts'
import { inspect, isInFormedCluster } from '../../etcd/cluster/state.ts'
import { hasAuthOverTls, installedCompanyRoot, LIST_CLIENTS } from '../../etcd/health/company-root.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { caPaths, isExternalCa, loadCa } from '../../etcd/pki/ca.ts'
import { pemOf } from '../../etcd/pki/certificate.ts'
import { rootAboveIntermediate } from '../../etcd/pki/chain.ts'
import { recordFile } from '../../etcd/pki/local-record.ts'
import { pairFor } from '../../etcd/pki/provided.ts'
import { currentCas } from '../../etcd/pki/serial-record.ts'
import { wantedCas } from '../../etcd/pki/trusted-cas.ts'

const next = 'see “A company CA” in docs/own-certificates.md'

/** The root above the intermediate CA that the inventory has for the members. */
function wantedRoot(cluster: ClusterSpec) {
  if (!isExternalCa(cluster, 'client')) return
  const cas = wantedCas(cluster, 'client')
  for (const member of cluster.members) {
    const provided = pairFor(cluster, 'server', member)?.file.certificates
    const pem = provided ? pemOf(provided) : loadCa(caPaths(cluster, 'client'), new Date()).certificate
    const root = rootAboveIntermediate(pem, cas)
    if (root) return root
  }
}

export function intermediateCaWarning(cluster: ClusterSpec): Problem | undefined {
  const root = wantedRoot(cluster)
  if (!root) return
  return warning(
    root.isTrusted
      ? `Every client certificate below the root CA “${root.name}” has full access if its common name is root`
      : `The client CA file lacks the root CA “${root.name}”. HAProxy and Patroni will refuse the members`,
    { next },
  )
}

/** Refuses only a root that is new to the cluster. `openToCompany` reports a root that the members already trust. */
export async function wouldOpenToCompany({ traits, cluster }: Run): Promise<Problem | undefined> {
  const root = traits.takesOverCluster ? undefined : wantedRoot(cluster)
  if (!root?.isTrusted || (await installedCompanyRoot(cluster))) return
  const recorded = new Set(recordFile(cluster).map(({ serial }) => serial))
  if (currentCas(cluster).every(({ name, serial }) => name !== 'client' || recorded.has(serial))) return
  const state = await inspect(cluster)
  const hasAuth = await hasAuthOverTls(state)
  const isNew = !state.members.some(isInFormedCluster)
  if (hasAuth ?? (isNew ? cluster.authentication : wantsAuth(cluster))) return
  return refused(
    `Without authentication, every certificate below the root CA “${root.name}” could delete all keys`,
    {
      because: 'etcd accepts the certificates of all intermediates of a root, such as those of employees',
      state: 'no certificate was changed',
      next:
        hasAuth === undefined
          ? [
              isNew ? 'remove authentication: false from the inventory.' : LIST_CLIENTS,
              'Or remove pki.from and pki.clientCa, and the run creates its own CAs. Then run this again.',
            ]
          : [
              'put the previous CA back into the inventory, and follow “Connect a client” in docs/clients.md.',
              'Change the CA when authentication is on.',
            ],
    },
  )
}
