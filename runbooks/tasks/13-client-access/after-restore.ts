import { randomBytes } from 'node:crypto'
import { warning } from '../../../lib/errors/problem.ts'
import { noFile } from '../../../lib/resources/files.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import { Secret } from '../../../lib/util/secret.ts'
import { clientFolders, usesGateway } from '../../etcd/clients/access.ts'
import { mayHavePassword } from '../../etcd/clients/passwords.ts'
import {
  adminUsers,
  describeUsers,
  isAuthEnabled,
  readUsersAndRoles,
  wantsAuth,
} from '../../etcd/clients/users.ts'
import { etcdctlOn } from '../../etcd/install/etcdctl-wrapper.ts'
import { restoredAccessMarker } from '../../etcd/inventory/paths.ts'

// The passwords that a restore has brought back, and that no client folder can replace.

/** The admins and the clients that log in with a certificate, if they also have a password. */
export async function usersWithOldPassword(member: Host): Promise<string[]> {
  const { cluster } = member
  const [admins, { users }] = await Promise.all([adminUsers(member), readUsersAndRoles(member)])
  const clients = clientFolders(cluster).flatMap(({ user, access }) => (usesGateway(access) ? [] : user))
  const names = [...new Set([...admins, ...clients])].filter(
    name => users.has(name) && !cluster.unmanagedUsers.includes(name),
  )
  const found = await Promise.all(names.map(name => mayHavePassword(member, name)))
  return names.filter((_, at) => found[at])
}

/** etcd cannot remove a password, and does not delete root. So these users get random passwords, which are not stored. */
export async function discardPasswords({ change }: Run, member: Host, users: string[]) {
  const random = () => upload(new Secret(randomBytes(24).toString('hex')))
  await change(
    'Replace the restored passwords with random passwords',
    users.length ? [member] : [],
    () =>
      member.change`${users.map(name => sh`etcdctl user passwd --interactive=false -- ${name} <"$SESSION"/${random()}`)}`,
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
