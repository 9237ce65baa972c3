import { relative } from 'node:path'
import { type Advice, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { pair } from '../inventory/paths.ts'
import { hasProvidedCertificates } from '../pki/ca.ts'
import { inspectCertificate } from '../pki/certificate.ts'
import { installedCertificates } from '../pki/host-certificates.ts'
import { shownName } from '../pki/losses.ts'
import { pairFor } from '../pki/provided.ts'
import { clientNames } from './access.ts'
import { adminUsers } from './users.ts'

// Two certificates of the hosts must not have the name of an etcd user:
//   server  For a request without an Accept header, the HTTP gateway logs in with it (etcd pull request 23150).
//   check   Root on a load balancer can log in with it.

/** A member's server certificate, or a load balancer's certificate for health checks. */
type HostName = { host: Host; commonName?: string; serial?: string }

/** The names on the reachable hosts. A load balancer counts only with `pki.from`, which can give it any name. */
export const installedNames = (cluster: Cluster): Promise<HostName[]> =>
  onAll(hasProvidedCertificates(cluster, 'client') ? hostsOf(cluster) : cluster.members, async host => {
    const { server, check } = await installedCertificates(host)
    return { host, ...inspectCertificate(server ?? check ?? '') }
  })

/** The names in `pki.from`, which the next run of 05-pki installs. */
export const providedNames = (cluster: Cluster): HostName[] =>
  hostsOf(cluster).map(host => {
    const file = pairFor(cluster, host.role === 'member' ? 'server' : 'check', host)?.file
    return { host, ...inspectCertificate(file?.certificates.join('') ?? '') }
  })

/** A refusal if one of these certificates has the name of one of these users. */
export const refusalForUserName = async (certificates: HostName[], users: string[]) => {
  const found = certificates.find(({ commonName }) => commonName && users.includes(commonName))
  if (!found) return
  const { host, commonName = '' } = found
  const alike = certificates.filter(one => one.commonName === commonName && one.host.role === host.role)
  const owners = names([...new Set(alike.map(one => one.host))])
  const [use, who] =
    host.role === 'member'
      ? ['server certificate', 'each client of the HTTP gateway']
      : ['certificate for health checks', 'root on a load balancer']
  return refused(`The ${use} of ${owners} has the name of the user ${shownName(commonName)}`, {
    because: `with authentication on, ${who} has the rights of that user, without a password`,
    next: await howToSeparate(host, commonName),
  })
}

/** etcd would refuse each command of the admin, also `auth disable`. */
export const adminWithoutName = (certificate: string) =>
  refused(`Authentication would lock out the admin: ${certificate} has no common name`, {
    because: 'etcd uses the common name as the user name',
    next: 'put an admin certificate with the common name root into pki.from: see “The directory” in docs/own-certificates.md. Then run all.ts',
  })

export const installedAdminWithoutName = async (member: Host) => {
  const admin = inspectCertificate((await member.text(pair('client').certificate)) ?? '')
  return admin && !admin.commonName && adminWithoutName(`the admin certificate of ${member.name}`)
}

const howToSeparate = async ({ cluster, role }: Host, name: string): Promise<Advice> => {
  const admins = (await onAll(reachable(cluster.members), adminUsers)).flat()
  const deleteUser = [
    'First list all other users that you need under access or unmanagedUsers. This deletes the rest:',
    runbookCommand('13-client-access', '--revoke-unlisted'),
  ]
  if (![...admins, ...clientNames(cluster), ...cluster.unmanagedUsers].includes(name))
    return ['delete that user, which the inventory does not list.', deleteUser]
  const restart = role === 'member' && [
    'The gateway keeps its old name until a restart:',
    runbookCommand('04-cluster', '--restart'),
  ]
  if (!hasProvidedCertificates(cluster, 'client'))
    return ['replace the certificates:', runbookCommand('all'), restart]
  const directory = relative(cluster.inventory.directory, cluster.pki.from!)
  return [
    'follow “Let the runbooks issue the certificates” in docs/coming-from.md.',
    role === 'member' && admins.includes(name)
      ? [
          `Or put a new admin.pem with the common name root, and its key, into ${directory}. Install it:`,
          runbookCommand('05-pki'),
          'Then delete the user of the old admin.',
          deleteUser,
        ]
      : [
          `Or give that certificate in ${directory} another common name. Then run:`,
          runbookCommand('05-pki'),
          restart,
        ],
  ]
}
