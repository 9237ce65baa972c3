import { ifUnread } from '../../../lib/ssh/read-error.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type ClientFolder, secondUser, usesGateway } from '../../etcd/clients/access.ts'
import { passwordWouldBeLogged } from '../../etcd/clients/passwords.ts'
import { fitsCommandLine, isAuthEnabled, readUsersAndRoles } from '../../etcd/clients/users.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { endWatches, markOpenWatches } from '../../etcd/service/revoke.ts'
import { discardPasswords, usersWithOldPassword } from './after-restore.ts'
import { confirmLosses, lossesOf } from './losses.ts'
import { allUsers, deletedUsers, usersWithoutOwner, withoutSecondUser } from './user-resources.ts'

// The steps that change users and roles. Their commands are in user-resources.ts.

/** These users go before the revocation list changes. So the clients reconnect only once. */
export async function deleteUsers(run: Run<'revoke-unlisted'>, agreed: string[]) {
  const [member] = serving(await inspect(run.cluster))
  if (!member) return
  const unlisted = run.options.own.has('revoke-unlisted') ? await usersWithoutOwner(member) : []
  // A failed read must not delay the revocation. The update of the other users repeats the read.
  if (!unlisted.length && !(await isAuthEnabled(member).catch(ifUnread(false)))) return
  const users = await deletedUsers(member, unlisted.filter(fitsCommandLine))
  const losses = await lossesOf(member, users).catch(() => [])
  if (!losses.length) return
  await confirmLosses(run, losses, agreed)
  await markOpenWatches(run, member)
  await run.ensure('Delete users', [member], () => users)
}

/** For a cluster without users. */
export async function createUsers({ check, ensure }: Run, member: Host, folders: ClientFolder[]) {
  if (folders.some(({ access }) => usesGateway(access)))
    await check('Check that sudo logs no password', passwordWouldBeLogged(member))
  await ensure('Create users and roles', [member], host => allUsers(host, folders))
}

type Update = {
  /** All users get the passwords in their folders, which are newer than those of the snapshot. Otherwise they keep theirs. */
  isRestored: boolean
  /** The clients whose losses the operator has agreed to. */
  agreed?: string[]
}

/** Gives these clients their users and their rights. */
export async function updateUsers(
  run: Run<'revoke-unlisted'>,
  member: Host,
  folders: ClientFolder[],
  { isRestored, agreed = [] }: Update,
): Promise<void> {
  const { options, check, ensure } = run
  // While authentication is off, users and roles give no access.
  const hasAuth = await isAuthEnabled(member)
  const discards = hasAuth && (isRestored || options.own.has('revoke-unlisted'))
  const withOldPassword = discards ? await usersWithOldPassword(member, isRestored) : []
  if (withOldPassword.length || folders.some(({ access }) => usesGateway(access)))
    await check('Check that sudo logs no password', passwordWouldBeLogged(member))

  const users = (host: Host) => allUsers(host, folders, isRestored)
  const losses = hasAuth ? await lossesOf(member, await users(member)) : []
  await confirmLosses(run, [
    ...losses.filter(({ user }) => !agreed.includes(user)),
    ...withOldPassword.map(user => ({
      user,
      what: `${isRestored ? 'any password from the snapshot' : 'its password'}. Its certificate keeps working`,
    })),
  ])
  const endsWatches = losses.length + withOldPassword.length > 0
  if (endsWatches) await markOpenWatches(run, member)
  await ensure('Update users and roles', [member], users)
  await discardPasswords(run, member, withOldPassword)
  if (isRestored) await deleteSecondUsers(run, member, folders)
  if (endsWatches) await endWatches(run)
}

export async function deleteSecondUsers({ ensure }: Run, member: Host, folders: ClientFolder[]) {
  if (!folders.length) return
  const { users } = await readUsersAndRoles(member)
  const names = folders
    .map(({ user }) => secondUser(user))
    .filter(name => users.has(name) || member.wouldChange(`user ${name}`))
  if (names.length) await ensure('Delete the second users', [member], () => names.map(withoutSecondUser))
}
