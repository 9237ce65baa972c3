import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { type Advice, Problem, paste, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { asValue } from '../../../lib/ssh/read-error.ts'
import { type Cluster, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { listedFew, names } from '../../../lib/util/text.ts'
import { installedNames, refusalForUserName } from '../clients/host-users.ts'
import { withUnknownPassword } from '../clients/passwords.ts'
import { restoredAccess } from '../clients/restored.ts'
import {
  adminUsers,
  clusterHasAuth,
  describeUsers,
  fitsCommandLine,
  isAuthEnabled,
  readUsersAndRoles,
  unlistedUsers,
  wantsAuth,
} from '../clients/users.ts'
import { type ClusterState, inspect, serving } from '../cluster/state.ts'
import { revokedFile } from '../inventory/paths.ts'
import { localRecord, unreadableRevocation } from '../pki/local-record.ts'
import { restartIfStillConnected, withOpenWatches } from '../pki/revocation.ts'
import { openToCompany } from './company-root.ts'
import { isRevocable, type UnownedCertificate, unownedCertificates } from './unowned-certificates.ts'

// Certificates, users and watches that still work, although the inventory has no owner for them. status and all.ts report them.

const CLIENT_ACCESS = runbookCommand('13-client-access')
const REVOKE_UNLISTED = runbookCommand('13-client-access', '--revoke-unlisted')
const REVOKES = { member: runbookCommand('11-members'), 'load-balancer': runbookCommand('all') }

/** `etcd2 and etcd4` */
export const ownersOf = (certificates: { name: string }[]): string =>
  listedFew([...new Set(certificates.map(({ name }) => name))].sort(), 50)

const problem = (kind: string, message: string, next: Advice) =>
  refused(message, { kind, next, state: undefined })

/** Why no run revokes these certificates automatically. A shared certificate is only a warning: it also has an owner. */
export const notRevocable = (certificates: UnownedCertificate[]): Problem[] => {
  const valid = certificates.filter(one => one.isAccepted && !isRevocable(one))
  const short = valid.filter(({ usedAs }) => !usedAs)
  const serials = listedFew([...new Set(short.map(({ serial }) => serial))], 50)
  const shared = Object.entries(REVOKES).flatMap(([kind, revoke]) => {
    const alike = valid.filter(one => one.kind === kind && one.usedAs)
    if (!alike.length) return []
    const uses = listedFew([...new Set(alike.map(({ usedAs }) => usedAs!))])
    return warning(
      `The keys of the old ${ownersOf(alike)} stay valid, because they are still in use: ${uses}`,
      {
        kind: 'shared-certificate',
        next: [
          'put certificates with new keys into pki.from. This installs them, and revokes the old certificates:',
          revoke,
        ],
      },
    )
  })
  if (!short.length) return shared
  return [
    problem(
      'former-host',
      `The certificates of the old ${ownersOf(short)} stay valid: their serial numbers are short`,
      [
        `etcd would refuse ${serials} from every CA. Check that no client has such a serial number. Then:`,
        REVOKE_UNLISTED,
      ],
    ),
    ...shared,
  ]
}

const formerHosts = (accepted: UnownedCertificate[]): Problem[] =>
  (['member', 'load-balancer'] as const).flatMap(kind => {
    const due = accepted.filter(one => one.kind === kind)
    if (!due.length) return []
    return problem(
      kind === 'member' ? 'former-host' : 'removed-load-balancer',
      `The certificates of the old ${ownersOf(due)} are not revoked${kind === 'member' ? ', so they give admin access' : ''}`,
      ['if your inventory is current, revoke them:', REVOKES[kind]],
    )
  })

const removedClients = (accepted: UnownedCertificate[], withUser: string[]): Problem[] => {
  const clients = accepted.filter(({ kind }) => kind === 'client')
  const begun = clients.filter(({ name, isRetired }) => isRetired && !withUser.includes(name))
  const earlier = clients.filter(({ isEarlier }) => isEarlier)
  const removed = [
    ...clients.filter(({ isRetired, isEarlier }) => !isRetired && !isEarlier),
    ...withUser.map(name => ({ name })),
  ]
  return [
    earlier.length > 0 &&
      problem(
        'removed-client',
        `The revocation of ${ownersOf(earlier)} has left earlier certificates valid`,
        ['make sure that each client uses its current folder. Then revoke them:', CLIENT_ACCESS],
      ),
    removed.length > 0 &&
      problem(
        'removed-client',
        `${ownersOf(removed)} can still connect, although the inventory lists no such client`,
        ['if your inventory is current, end that access:', CLIENT_ACCESS],
      ),
    begun.length > 0 &&
      problem(
        'removed-client',
        `The revocation of ${ownersOf(begun)} has not reached every member`,
        CLIENT_ACCESS,
      ),
  ].filter(one => one !== false)
}

/** The users must be listed or deleted. These runbooks did not create them, so no run deletes them automatically. */
const unknownUsers = (users: string[]): Problem | false =>
  users.length > 0 &&
  problem('unlisted-user', `etcd has users that the inventory does not list: ${describeUsers(users)}`, [
    'if you manage such a user by hand, list it in the inventory, next to members:',
    paste('unmanagedUsers: [NAME]'),
    'Delete all other users:',
    REVOKE_UNLISTED,
  ])

/** An adopted or moved cluster keeps the password of root. A client may still log in with it, so no run discards it automatically. */
const adminPassword = (admins: string[]): Problem | false =>
  admins.length > 0 &&
  problem(
    'unlisted-user',
    `A password may give full access as ${describeUsers(admins)}, with the certificate of any client`,
    [
      'if a client still needs that password, list the user in the inventory, next to members:',
      paste('unmanagedUsers: [NAME]'),
      'Otherwise discard it. The admin certificate keeps working:',
      REVOKE_UNLISTED,
    ],
  )

/** The users that --revoke-unlisted must leave. */
export const undeletableUsers = (users: string[]): Problem | false => {
  const left = users.filter(user => !fitsCommandLine(user))
  return (
    left.length > 0 &&
    problem(
      'unlisted-user',
      `etcd has unlisted users with names that the runbooks cannot delete: ${describeUsers(left)}`,
      'follow “Delete a user with a binary name” in docs/certificates.md',
    )
  )
}

/** The file has no effect unless the settings name it. Plain http has its own finding. */
const ignoredCrl = (state: ClusterState) => {
  const members = serving(state).filter(
    ({ tlsPhase, settings }) => tlsPhase === 'tls' && settings?.['client-crl-file'] !== revokedFile,
  )
  return (
    members.length > 0 &&
    problem(
      'ignored-crl',
      `The settings of ${names(members)} lack the revocation list, so revoked certificates work there`,
      ['write the settings again:', runbookCommand('all')],
    )
  )
}

/** A member that can list the users. Undefined while authentication is off, because users then give no access. */
const memberWithAuth = async (state: ClusterState) => {
  const [member] = serving(state)
  if (!member || member.tlsPhase === 'plain') return
  // Authentication is usually on, so the users share this round trip. `readUsers` reports an error.
  const [isEnabled] = await Promise.all([
    // For an inventory with clients, `missingAuth` reports a failed read.
    wantsAuth(state) ? clusterHasAuth(state) : isAuthEnabled(member),
    state.authentication && readUsersAndRoles(member).catch(asValue),
  ])
  return isEnabled ? member : undefined
}

const readUsers = async (state: ClusterState) => {
  const member = await memberWithAuth(state)
  if (!member) return
  const [unlisted, found, installed, withPassword] = await Promise.all([
    unlistedUsers(member),
    readUsersAndRoles(member),
    installedNames(state),
    wantsAuth(state) ? adminUsers(member).then(admins => withUnknownPassword(member, admins)) : [],
  ])
  const named = await refusalForUserName(installed, [...found.users.keys()])
  const hostIsUser =
    named && problem('host-is-user', `${named.message}: ${named.details.because}`, named.details.next)
  return { unlisted, withPassword, hostIsUser }
}

/** A run was killed, or left out a member, before the connections were closed. */
const openWatches = async (cluster: Cluster) => {
  const found = await Promise.all([
    withOpenWatches(cluster),
    hostsWhere(reachable(cluster.members), restartIfStillConnected),
  ])
  const members = [...new Set(found.flat())]
  return (
    members.length > 0 &&
    problem(
      'open-watches',
      `Clients that have lost access may still have open watches on ${names(members)}`,
      ['end them:', CLIENT_ACCESS],
    )
  )
}

const unreadableRecord = (cluster: Cluster) => {
  try {
    localRecord(cluster)
    return unreadableRevocation(cluster)
  } catch (error) {
    return warning(
      `Cannot read ${cluster.pki.directory}, so only the certificates that the members have recorded are checked`,
      {
        kind: 'credentials-unknown',
        because: (error as Error).message,
        next: 'fix the cause. If permission is denied, run this as the owner of that directory',
      },
    )
  }
}

/** All credentials without an owner. A list that cannot be read is a problem of the kind `credentials-unknown`. */
export const unownedCredentials = async (cluster: Cluster): Promise<Problem[]> => {
  const state = await inspect(cluster)
  const unread: Problem[] = []
  const unknown = (error: unknown) => {
    if (!(error instanceof Problem) || error.exit === EXIT.unreachable || error.exit === EXIT.interrupted)
      throw error
    unread.push(new Problem(error.exit, error.message, { ...error.details, kind: 'credentials-unknown' }))
    return undefined
  }
  const [
    certificates = [],
    { unlisted: users = [], withPassword = [], hostIsUser } = {},
    watches,
    restored,
    open,
  ] = await Promise.all([
    unownedCertificates(state).catch(unknown),
    readUsers(state).catch(unknown),
    openWatches(cluster),
    restoredAccess(cluster),
    openToCompany(state),
  ])
  const accepted = certificates.filter(one => one.isAccepted && isRevocable(one))
  const formerClients = new Set(certificates.flatMap(({ kind, name }) => (kind === 'client' ? name : [])))
  const wasClient = (user: string) => formerClients.has(user)
  return [
    restored,
    open,
    hostIsUser,
    certificates.length > 0 && ignoredCrl(state),
    ...formerHosts(accepted),
    ...removedClients(accepted, users.filter(wasClient)),
    unknownUsers(users.filter(user => !wasClient(user) && fitsCommandLine(user))),
    undeletableUsers(users),
    !restored && adminPassword(withPassword), // the repair after a restore discards it
    watches,
    ...notRevocable(certificates),
    ...unread,
    unreadableRecord(cluster),
  ].filter(one => one instanceof Problem)
}
