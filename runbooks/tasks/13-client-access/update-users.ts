import { refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import { ifUnread } from '../../../lib/ssh/read-error.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type ClientFolder, clientFolders, hasNodes, usesGateway } from '../../etcd/clients/access.ts'
import { endCredentials } from '../../etcd/clients/credentials.ts'
import {
  acceptsFormerPassword,
  formerPassword,
  hasChangedPassword,
  passwordWouldBeLogged,
  withRejectedPassword,
} from '../../etcd/clients/passwords.ts'
import { fitsCommandLine, isAuthEnabled } from '../../etcd/clients/users.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { endWatches, markOpenWatches } from '../../etcd/service/revoke.ts'
import { discardPasswords, usersWithOldPassword } from './after-restore.ts'
import { deleteSecondUsers } from './change-passwords.ts'
import { passwordMustEnd } from './end-access.ts'
import { harmOfLockout, needsPassword } from './lockout.ts'
import { clientsWithKnownLogin } from './logins.ts'
import { confirmLosses, lossesOf } from './losses.ts'
import type { NewPasswords } from './new-passwords.ts'
import { allUsers, deletedUsers, usersWithoutOwner } from './user-resources.ts'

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
  /** The passwords in the folders are newer than those in etcd: an old pki/ was refused. */
  isRestored: boolean
  /** The clients that the inventory lacks. The operator has agreed to their losses. */
  agreed: string[]
  newPasswords?: NewPasswords
}

/** Returns the `updated` clients, and those with nodes whose old password ends `later`: see `changePasswords`. */
export async function updateUsers(
  run: Run<'clients-updated' | 'revoke-unlisted' | 'now'>,
  member: Host,
  { isRestored, agreed, newPasswords }: Update,
): Promise<{ updated: ClientFolder[]; later: ClientFolder[] }> {
  const { cluster, options, check, ensure, report } = run
  // While authentication is off, users and roles give no access.
  const hasAuth = await isAuthEnabled(member)
  const discards = hasAuth && (isRestored || options.own.has('revoke-unlisted'))
  const withOldPassword = discards ? await usersWithOldPassword(member, isRestored) : []
  if (
    withOldPassword.length ||
    clientFolders(cluster).some(one => usesGateway(one.access) || formerPassword(one))
  )
    await check('Check that sudo logs no password', passwordWouldBeLogged(member))
  const updated = hasAuth && !isRestored ? await clientsWithKnownLogin(run, member) : clientFolders(cluster)
  const withPassword = updated.filter(({ access }) => usesGateway(access))
  const rejected = isRestored ? undefined : await withRejectedPassword(member, updated)
  const replaced = withPassword.filter(
    one => rejected?.has(one.user) || (hasAuth && newPasswords?.isFor(one)),
  )
  const isAsked = (folder: ClientFolder) =>
    passwordMustEnd(folder) || newPasswords?.isFor(folder) || (hasNodes(folder) && !run.isIncluded)
  if (!isRestored && !options.own.has('clients-updated'))
    await check(
      'Check that no password is replaced',
      withPassword.map(
        folder => replaced.includes(folder) && !isAsked(folder) && wouldReplacePassword(folder),
      ),
    )
  const isUrgent = options.own.has('now')
  const byHand = replaced.filter(folder => !hasNodes(folder))
  if (!options.allowDowntime && !isUrgent) await stopIf(harmOfLockout(member, byHand))

  const delivered = hasAuth && !isRestored && !isUrgent ? updated.filter(hasNodes) : []
  const keepsFormer = await Promise.all(delivered.map(one => acceptsFormerPassword(member, one)))
  const later = delivered.filter(({ user }, at) => replaced.some(one => one.user === user) || keepsFormer[at])
  const immediate = withPassword.filter(
    one => newPasswords?.isFor(one) && !later.some(({ user }) => user === one.user),
  )
  const users = (host: Host) => allUsers(host, updated, later)
  const losses = [
    ...(hasAuth ? await lossesOf(member, await users(member)) : []),
    ...(hasAuth ? immediate : []).map(folder => ({
      user: folder.user,
      what: `its password. It is locked out until ${hasNodes(folder) ? 'its nodes have' : 'you hand out'} the new one`,
    })),
    ...withOldPassword.map(user => ({
      user,
      what: `${isRestored ? 'any password from the snapshot' : 'its password'}. Its certificate keeps working`,
    })),
  ]
  const lostLater = later.map(({ user }) => ({
    user,
    what: 'any current password, once its nodes have their new login',
  }))
  await confirmLosses(
    run,
    [...losses, ...lostLater],
    [...agreed, ...replaced.filter(passwordMustEnd).map(({ user }) => user)],
  )
  await newPasswords?.write(immediate)
  if (losses.length) await markOpenWatches(run, member)
  await endCredentials(run, isUrgent ? replaced : [], true, () =>
    ensure('Update users and roles', [member], users),
  )
  if (!options.dryRun) await report(byHand.map(folder => needsPassword(cluster, folder)))
  await discardPasswords(run, member, withOldPassword)
  if (isRestored || isUrgent) await deleteSecondUsers(run, member, updated, true)
  if (losses.length) await endWatches(run)
  return { updated, later }
}

/** An edit of the file leaves no trace. So the advice to keep the current password comes last, and has a condition. */
function wouldReplacePassword(folder: ClientFolder) {
  return refused(`The user ${folder.user} does not have the password in its folder`, {
    because: 'replacing the password would lock out a client that uses the current password',
    state: 'the listed clients keep their rights and passwords, and the folder does not work yet',
    next: [
      'If a colleague has changed the password, get the current pki/.',
      'To set the password of the folder:',
      runbookCommand('13-client-access', !hasNodes(folder) && '--clients-updated'),
      !hasChangedPassword(folder) &&
        `Or keep the current password, but only if no former operator knows it. Copy it from the client's configuration into ${folder.path}/password. Then run this again.`,
    ],
  })
}
