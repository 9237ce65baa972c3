import { relative } from 'node:path'
import type { Options } from '../../../lib/cli/options.ts'
import { EXIT } from '../../../lib/errors/exit-codes.ts'
import {
  firstFailure,
  listOption,
  Problem,
  refused,
  runbookCommand,
  stopIf,
  toProblem,
} from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew, names } from '../../../lib/util/text.ts'
import {
  clientFolders,
  clientNames,
  recordedClients,
  removedClients,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { passwordOf } from '../../etcd/clients/passwords.ts'
import {
  certificatesWithoutUser,
  isAuthEnabled,
  readUsersAndRoles,
  wantsAuth,
} from '../../etcd/clients/users.ts'
import { inspect, inspectMembers, serving, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { unownedCredentials } from '../../etcd/health/unowned-credentials.ts'
import { etcdctlOn } from '../../etcd/install/etcdctl-wrapper.ts'
import { outdatedPki } from '../../etcd/pki/old-directory.ts'
import { finishRestore } from './after-restore.ts'
import { wouldGiveHostAUser } from './host-users.ts'
import { describeClients, detectClients } from './lockout.ts'
import { switchOn } from './switch-on.ts'
import { updateUsers } from './update-users.ts'

// Users, roles and the switch of authentication are a part of etcd's data. So a restore replaces them.
// This brings back the access that the clients had before. It only reads pki/, and needs no CA key.

/** The command that finishes the work, with its own checks and questions. */
const clientAccess = ({ members }: Cluster) =>
  runbookCommand(
    '13-client-access',
    members.some(one => one.unreachable) && listOption('--limit', reachable(members)),
  )

const obstacle = (cluster: Cluster, message: string, because?: string) =>
  refused(message, { because, next: clientAccess(cluster) })

/** Without TLS, etcd cannot identify the admin, so authentication would lock out the runbooks. */
async function withoutTls(cluster: Cluster) {
  const plain = (await inspectMembers(reachable(cluster.members))).filter(one => tlsPhaseFor(one) !== 'tls')
  return plain.length > 0 && obstacle(cluster, `Clients can use plain http on ${names(plain)}`)
}

/** An old pki/ has old passwords, and comes with an old inventory. */
async function oldPki(cluster: Cluster) {
  const problem = await outdatedPki(cluster)
  if (!problem) return
  return refused(problem.message, {
    because: problem.details.because,
    next: [
      'get the current inventory and pki/: see “If pki/ is refused” in docs/team.md. Then run:',
      clientAccess(cluster),
    ],
  })
}

/** The confirmation of a restore does not cover an edit of `access` that no run has applied yet. */
function pendingEdit(cluster: Cluster) {
  const recorded = recordedClients(cluster).flatMap(({ name, isRetired }) => (isRetired ? [] : name))
  const pki = relative(cluster.inventory.directory, cluster.pki.directory)
  const missing = clientFolders(cluster).flatMap(folder =>
    recorded.includes(folder.user) && (!usesGateway(folder.access) || passwordOf(folder)) ? [] : folder.user,
  )
  if (missing.length) return obstacle(cluster, `${pki} lacks the credentials of ${listedFew(missing)}`)
  const removed = removedClients(cluster)
  return (
    removed.length > 0 &&
    obstacle(cluster, `The inventory lacks ${listedFew(removed)}, and no run has revoked that access`)
  )
}

/** What keeps this machine from applying `access`. It needs no serving member, so a run can ask before its question. */
export async function cannotReapplyAccess(cluster: Cluster): Promise<Problem | undefined> {
  try {
    return (await firstFailure(withoutTls(cluster), oldPki(cluster))) ?? (pendingEdit(cluster) || undefined)
  } catch (error) {
    // A local file that cannot be read must not stop a restore.
    return obstacle(cluster, toProblem(error).message)
  }
}

/** Only authentication that was on before comes back. Its first switch needs work on the clients. */
async function mustStayOff(member: Host, hadAuth?: boolean) {
  const { cluster } = member
  if (hadAuth) return
  if (hadAuth === false) return obstacle(cluster, 'Authentication was already off before this run')
  const [{ clients, unread }, { users }, withoutUser] = await Promise.all([
    detectClients(member),
    readUsersAndRoles(member),
    certificatesWithoutUser(member),
  ])
  // 13-client-access creates the users before the switch. So if they exist, the switch was postponed or undone.
  const wasPostponed = clientNames(cluster).some(name => users.has(name))
  const unready = clients.filter(
    ({ folders }) => wasPostponed || !folders.some(({ access }) => usesGateway(access)),
  )
  if (!unready.length && !withoutUser.length && !unread) return
  const atRisk = describeClients(unready) || listedFew(withoutUser.map(({ path }) => path)) || 'a client'
  return obstacle(
    cluster,
    `Authentication could lock out ${atRisk}`,
    'etcd did not serve before this run, so authentication may never have been on',
  )
}

const unwantedAuth = (member: Host) =>
  refused('The snapshot has authentication on, but the inventory has authentication: false', {
    next: [
      'clients without a user or a password are locked out. To give every client full access:',
      etcdctlOn(member, 'auth', 'disable'),
    ],
  })

async function updateAndSwitch(run: Run<string>, hadAuth?: boolean): Promise<Problem | undefined> {
  const { cluster } = run
  const [member] = serving(await inspect(cluster))
  if (!member) return obstacle(cluster, 'No member serves')
  const isOn = await isAuthEnabled(member)
  if (!isOn && !wantsAuth(cluster) && !(hadAuth && cluster.authentication))
    return void (await finishRestore(run, member, false))

  const hostIsUser = () => wouldGiveHostAUser(run, member)
  const problem = await firstFailure(cannotReapplyAccess(cluster), !isOn && mustStayOff(member, hadAuth))
  if (problem) return problem
  await stopIf(hostIsUser())
  await updateUsers(run, member, clientFolders(cluster), { isRestored: true })
  if (!isOn) await switchOn(run, member, hostIsUser)
  await finishRestore(run, member, !isOn)

  if (isOn && !cluster.authentication && !hadAuth) return unwantedAuth(member)
  return (await unownedCredentials(cluster)).find(({ kind }) => kind === 'unlisted-user')
}

/**
 * Applies `access` to a cluster whose data this run has replaced. `hadAuth` is undefined if the old cluster did not serve.
 * A problem is returned, so that the caller can finish its own work first.
 */
export async function reapplyAccess(run: Run, hadAuth?: boolean): Promise<Problem | undefined> {
  // The operator has typed the cluster's name for an outage, and for the access of the inventory.
  const confirmed: Run<string> = {
    ...run,
    isIncluded: false,
    members: reachable(run.cluster.members),
    options: { ...(run.options as Options<string>), allowDowntime: true },
    agree: async () => {},
  }
  return updateAndSwitch(confirmed, hadAuth).catch(error => {
    if (!(error instanceof Problem) || error.exit === EXIT.interrupted) throw error
    // Its own advice can be “the same command”, which would be the restore.
    return new Problem(error.exit, error.message, { ...error.details, next: clientAccess(run.cluster) })
  })
}
