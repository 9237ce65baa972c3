import { warning } from '../../../lib/errors/problem.ts'
import { noFile } from '../../../lib/resources/files.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import { clientFolders, usesGateway } from '../../etcd/clients/access.ts'
import {
  discardedPasswordRole,
  newPassword,
  withPossiblePassword,
  withUnknownPassword,
} from '../../etcd/clients/passwords.ts'
import {
  adminUsers,
  describeUsers,
  isAuthEnabled,
  readUsersAndRoles,
  wantsAuth,
} from '../../etcd/clients/users.ts'
import { etcdctlOn } from '../../etcd/install/etcdctl-wrapper.ts'
import { restoredAccessMarker } from '../../etcd/inventory/paths.ts'

// The passwords that a restore, an adoption or a move has brought, and that no client folder can replace.

/**
 * The admins and the clients that log in with a certificate, if they also have a password.
 * A snapshot can have a password that was set by hand after the runbooks discarded one.
 */
export async function usersWithOldPassword(member: Host, isRestored: boolean): Promise<string[]> {
  const { cluster } = member
  const [admins, { users }] = await Promise.all([adminUsers(member), readUsersAndRoles(member)])
  const clients = clientFolders(cluster).flatMap(({ user, access }) => (usesGateway(access) ? [] : user))
  const names = [...new Set([...admins, ...clients])].filter(
    name => users.has(name) && !cluster.unmanagedUsers.includes(name),
  )
  return (isRestored ? withPossiblePassword : withUnknownPassword)(member, names)
}

/** etcd cannot remove a password, and does not delete root. So these users get random passwords, which are not stored. */
export async function discardPasswords({ change }: Run, member: Host, users: string[]) {
  if (!users.length) return
  const { roles } = await readUsersAndRoles(member)
  const discard = (name: string) => sh`
    etcdctl user passwd --interactive=false -- ${name} <"$SESSION"/${upload(newPassword())}
    ${roles.has(discardedPasswordRole(name)) ? [] : sh`etcdctl role add ${discardedPasswordRole(name)}`}`
  await change('Replace the old passwords with random passwords', [member], () =>
    inParts(
      member.cluster,
      ['replaced', 'passwords'],
      users,
      async part => member.change`${part.map(discard)}`,
    ),
  )
}

/** Removes the marker file of the restore. While authentication is off, etcd checks no password, so the marker stays. */
export async function finishRestore(
  { cluster, members, ensure, report }: Run,
  member: Host,
  isSwitching: boolean,
) {
  if (wantsAuth(cluster) && !isSwitching && !(await isAuthEnabled(member))) return
  await report(
    cluster.unmanagedUsers.length > 0 &&
      warning(
        `The unmanaged users have the roles and passwords of the snapshot: ${describeUsers(cluster.unmanagedUsers)}`,
        {
          next: [
            'repeat each change that you made after the snapshot. To see the roles of a user:',
            etcdctlOn(member, 'user', 'get', 'NAME'),
          ],
        },
      ),
  )
  await ensure('Remove the marker file of the restore', members, () => [noFile(restoredAccessMarker)])
}
