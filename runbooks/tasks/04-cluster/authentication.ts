import { notice, refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { listedFew } from '../../../lib/util/text.ts'
import { createUsers, enableAuth } from '../../13-client-access.ts'
import { clientFolders, clientNames, usesGateway } from '../../etcd/clients/access.ts'
import { adminWithoutName, providedNames, refusalForUserName } from '../../etcd/clients/host-users.ts'
import { passwordOf } from '../../etcd/clients/passwords.ts'
import { isAuthEnabled } from '../../etcd/clients/users.ts'
import { inspect, inspectMembers, type Member, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { inspectCertificate } from '../../etcd/pki/certificate.ts'
import { ADMIN_USER } from '../../etcd/pki/profiles.ts'
import { pairFor } from '../../etcd/pki/provided.ts'
import { endWatches, markOpenWatches } from '../../etcd/service/revoke.ts'

// A new cluster has no client that the switch could lock out. So it gets authentication without a question.

type BootstrapRun = Run<'plaintext' | 'new-cluster'>

/** Without TLS, etcd cannot identify the admin. */
export async function getsAuth({ cluster, options }: Run<'plaintext'>): Promise<boolean> {
  const members = await inspectMembers(cluster.members)
  return (
    cluster.authentication && members.every(one => tlsPhaseFor(one, options.own.has('plaintext')) === 'tls')
  )
}

/** The common names in `pki.from` would lock out the admin, or give a host the rights of a user. It reads no host. */
export async function unfitForAuth(cluster: Cluster) {
  const file = cluster.authentication && pairFor(cluster, 'admin')?.file
  if (!file) return
  const admin = inspectCertificate(file.certificates.join(''))?.commonName
  if (!admin) return adminWithoutName(file.shown)
  const problem = await refusalForUserName(providedNames(cluster), [
    ADMIN_USER,
    admin,
    ...clientNames(cluster),
  ])
  if (!problem) return
  return refused(problem.message, {
    because: problem.details.because,
    next: `give that certificate in pki.from a common name that no user has, and give ${file.shown} the common name root. Then run this again`,
  })
}

/** A bootstrap that was interrupted can have served clients since then. Only the question of --new-cluster covers them. */
const mayHaveClients = ({ options }: BootstrapRun, { status }: Member) =>
  !options.own.has('new-cluster') && status && (status.keys ?? status.revision - 1) > 0

export async function switchAuthenticationOn(run: BootstrapRun) {
  if (!(await getsAuth(run))) return
  const { cluster, isIncluded, report } = run
  const member = (await inspect(cluster)).members[0]!
  const isStarted = member.status !== undefined // not in a dry run
  const folders = clientFolders(cluster)
  // Only a cluster that replaces a lost one has folders. Their clients are waiting.
  const waiting = folders.filter(one =>
    usesGateway(one.access) ? passwordOf(one) : one.store.exists(one.path),
  )

  if (!isStarted || !(await isAuthEnabled(member))) {
    if (mayHaveClients(run, member)) return failAtEnd(run)
    if (waiting.length && isStarted) await createUsers(run, member, waiting)
    await enableAuth(run, member, waiting)
  }
  if (isStarted) await endEarlierWatches(run, member)

  const others = folders.flatMap(folder => (waiting.includes(folder) ? [] : folder.user))
  if (others.length && !isIncluded)
    await report(
      notice(`After 08-backup, create the certificates and users of ${listedFew(others)}`, {
        next: runbookCommand('13-client-access'),
      }),
    )
}

export const hasConnections = async ({ cluster, output }: Host): Promise<boolean> =>
  Boolean(await output(sh`client_sockets ${cluster.etcd.clientPort}`))

/** etcd checks the right to a watch only at its start. */
async function endEarlierWatches(run: Run, member: Host) {
  if (!(await hostsWhere(run.cluster.members, hasConnections)).length) return
  await markOpenWatches(run, member)
  await endWatches(run)
}

function failAtEnd(run: Run) {
  const refusal = refused('Authentication stays off, because a client has already written keys', {
    state: 'the new cluster serves, and every certificate has full access',
    next: [
      'list each client under access in the inventory. Then switch it on:',
      runbookCommand('13-client-access'),
    ],
  })
  atVeryEnd(run, () => stopIf(refusal))
}
