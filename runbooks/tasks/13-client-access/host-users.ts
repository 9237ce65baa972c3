import { refused } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { clientFolders } from '../../etcd/clients/access.ts'
import { installedNames, providedNames, refusalForUserName } from '../../etcd/clients/host-users.ts'
import { adminUsers, isAuthEnabled, readUsersAndRoles } from '../../etcd/clients/users.ts'
import { usersWithoutOwner } from './user-resources.ts'

/**
 * A new user, or the switch to authentication, would give rights to the certificate of a host.
 * A user that has those rights already is left to status, so that revocations and new passwords still work.
 */
export async function wouldGiveHostAUser(
  { cluster, options }: Run<'revoke-unlisted'>,
  member: Host,
  maySwitch = true,
  folders = clientFolders(cluster),
) {
  const isOn = await isAuthEnabled(member)
  if (!isOn && !maySwitch) return false
  const [admins, { users }, installed] = await Promise.all([
    adminUsers(member),
    readUsersAndRoles(member),
    installedNames(cluster),
  ])
  const managed = [...admins, ...folders.map(({ user }) => user)]
  // A dry run has not deleted the unlisted users.
  const unlisted = options.own.has('revoke-unlisted') ? [] : await usersWithoutOwner(member)
  const gaining = isOn
    ? managed.filter(name => !users.has(name))
    : [...managed, ...cluster.unmanagedUsers, ...unlisted]
  const problem = await refusalForUserName([...installed, ...providedNames(cluster)], gaining)
  const state = `revoked certificates stay revoked. ${isOn ? 'No user was added' : 'Authentication stays off'}`
  return problem ? refused(problem.message, { ...problem.details, state }) : false
}
