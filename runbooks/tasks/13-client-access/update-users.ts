import { refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type ClientFolder, clientFolders, hasNodes, usesGateway } from '../../etcd/clients/access.ts'
import {
  formerPassword,
  hasChangedPassword,
  passwordWouldBeLogged,
  withRejectedPassword,
} from '../../etcd/clients/passwords.ts'
import { deliverFolders } from '../../etcd/clients/update-folders.ts'
import { fitsCommandLine, isAuthEnabled } from '../../etcd/clients/users.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { endWatches } from '../../etcd/service/revoke.ts'
import { discardPasswords, usersWithOldPassword } from './after-restore.ts'
import { needsPassword, wouldDemote } from './lockout.ts'
import { confirmLosses, lossesOf } from './losses.ts'
import { pauseUntilDelivery, tryToPause } from './pause.ts'
import { allUsers, deletedUsers, usersWithoutOwner } from './user-resources.ts'

// The steps that change users and roles. Their commands are in user-resources.ts.

/** A dry run has not revoked the removed clients, but shows the deletion of their users. */
const planned = ({ options }: Run, removed: string[]) => (options.dryRun ? removed : [])

/** These users go before the revocation list changes. So the clients reconnect only once. */
export async function deleteUsers(run: Run<'revoke-unlisted'>, agreed: string[]) {
  const [member] = serving(await inspect(run.cluster))
  if (!member) return
  const unlisted = run.options.own.has('revoke-unlisted') ? await usersWithoutOwner(member) : []
  if (!unlisted.length && !(await isAuthEnabled(member))) return
  const users = await deletedUsers(member, [...planned(run, agreed), ...unlisted.filter(fitsCommandLine)])
  // A failed read must not delay the revocation. The update of the other users repeats the read.
  const losses = await lossesOf(member, users).catch(() => [])
  await confirmLosses(run, member, losses, agreed)
  if (losses.length) await run.ensure('Delete users', [member], () => users)
}

/** For a cluster without users. */
export async function createUsers({ check, ensure }: Run, member: Host, folders: ClientFolder[]) {
  if (folders.some(({ access }) => usesGateway(access)))
    await check('Check that sudo logs no password', passwordWouldBeLogged(member))
  await ensure('Create users and roles', [member], host => allUsers(host, [], folders))
}

/** After a restore, the passwords in the folders are newer than those in etcd: an old pki/ was refused. */
export async function updateUsers(
  run: Run<'clients-updated' | 'revoke-unlisted'>,
  member: Host,
  { isRestored, agreed }: { isRestored: boolean; agreed: string[] },
) {
  const { cluster, options, check, ensure, report } = run
  // While authentication is off, users and roles give no access.
  const hasAuth = (await isAuthEnabled(member)) !== false
  const discards = hasAuth && (isRestored || options.own.has('revoke-unlisted'))
  const withOldPassword = discards ? await usersWithOldPassword(member, isRestored) : []
  const withPassword = clientFolders(cluster).filter(({ access }) => usesGateway(access))
  if (withPassword.length || withOldPassword.length || clientFolders(cluster).some(formerPassword))
    await check('Check that sudo logs no password', passwordWouldBeLogged(member))
  const rejected = isRestored ? undefined : await withRejectedPassword(member)
  const replaced = withPassword.filter(({ user }) => rejected?.has(user))
  if (!isRestored && !options.own.has('clients-updated'))
    await check(
      'Check that no password is replaced',
      withPassword.map(
        folder =>
          rejected?.has(folder.user) && (run.isIncluded || !hasNodes(folder)) && wouldReplacePassword(folder),
      ),
    )
  const byHand = replaced.filter(folder => !hasNodes(folder))
  if (!options.allowDowntime) await stopIf(wouldDemote(member, replaced))

  const losses = [
    ...(hasAuth ? await lossesOf(member, await allUsers(member, planned(run, agreed))) : []),
    ...withOldPassword.map(user => ({
      user,
      what: `${isRestored ? 'any password from the snapshot' : 'its password'}. Its certificate keeps working`,
    })),
  ]
  await confirmLosses(run, member, losses, agreed)
  await (options.allowDowntime
    ? tryToPause(run, replaced, 'The new password')
    : pauseUntilDelivery(run, replaced))
  await ensure('Update users and roles', [member], host => allUsers(host, planned(run, agreed)))
  // These clients are locked out now.
  await deliverFolders(run, replaced.filter(hasNodes))
  if (!options.dryRun) await report(byHand.map(folder => needsPassword(cluster, folder)))
  await discardPasswords(run, member, withOldPassword)
  if (losses.length) await endWatches(run)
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
