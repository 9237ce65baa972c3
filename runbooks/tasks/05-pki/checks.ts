import { refused } from '../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { onAll } from '../../../lib/steps/host.ts'
import type { Definition, Run } from '../../../lib/steps/run.ts'
import { hostsOf } from '../../../lib/steps/spec.ts'
import { adminUsers, isAuthEnabled, readUsersAndRoles } from '../../etcd/clients/users.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { etcdctlOn } from '../../etcd/install/etcdctl-wrapper.ts'
import { requireDistinctPeerCertificates } from '../../etcd/pki/allowed-peer-names.ts'
import { inspectCertificate } from '../../etcd/pki/certificate.ts'
import { uncoveredSourceAddress } from '../../etcd/pki/host-names.ts'
import { prepareCertificates } from '../../etcd/pki/prepare.ts'
import { pairFor } from '../../etcd/pki/provided.ts'
import { signingCaNotLoaded } from '../../etcd/pki/trusted-cas.ts'
/** Also checks the hosts outside --limit, because they must accept the new certificates. */
export async function trustProblems({ cluster, hosts }: Run) {
  const problemOf = (host: Host) =>
    hosts.includes(host)
      ? uncoveredSourceAddress(host)
      : signingCaNotLoaded(host, 'run this again without --limit')
  return onAll(hostsOf(cluster), problemOf)
}

/** Refuses a new admin certificate from `pki.from` that would lock out the operator. */
export async function unknownAdminUser(cluster: Cluster) {
  const file = pairFor(cluster, 'admin')?.file
  const name = file && inspectCertificate(file.certificates.join(''))?.commonName
  if (!name) return
  const [member] = serving(await inspect(cluster))
  if (!member) return
  const admins = await adminUsers(member)
  if (admins.includes(name) || !(await isAuthEnabled(member))) return
  if ((await readUsersAndRoles(member, [name])).users.get(name)?.includes('root')) return
  return refused(`${file.shown} has the common name ${name}, which is not an etcd user with the root role`, {
    because: 'authentication is on, so this admin certificate could not manage the cluster',
    state: 'no certificate was changed',
    next: [
      `reissue the certificate with the common name ${admins.at(-1)}, or create the user:`,
      etcdctlOn(member, 'user', 'add', name, '--no-password'),
      etcdctlOn(member, 'user', 'grant-role', name, 'root'),
    ],
  })
}

/** Also verifies the CAs and the certificates in pki.from. @throws Problem exit 2 */
export const unlockKeys: NonNullable<Definition['prepare']> = async (cluster, options, prompts) => {
  await prepareCertificates(cluster, options, prompts)
  requireDistinctPeerCertificates(cluster)
}
