import { failed, type Problems, refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { type ClientFolder, clientFolders } from '../../etcd/clients/access.ts'
import { installedAdminWithoutName } from '../../etcd/clients/host-users.ts'
import { isAuthEnabled } from '../../etcd/clients/users.ts'
import { endWatches, markOpenWatches } from '../../etcd/service/revoke.ts'
import { allUsers, recreateUsers } from './user-resources.ts'

/** Switches a cluster that serves clients, and ends the watches from before. `notReady` has the caller's checks, which run again. */
export async function switchOn(run: Run, member: Host, notReady: () => Problems) {
  await markOpenWatches(run, member)
  await enableAuth(run, member, clientFolders(run.cluster), () => [missingUsers(member), notReady()])
  await endWatches(run)
}

/** Afterwards, the admin and the clients of `folders` have access. The users of these clients must exist. */
export async function enableAuth(
  { cluster, change }: Run,
  member: Host,
  folders: ClientFolder[],
  notReady: () => Problems = () => false,
) {
  await change('Switch authentication on', [member], async () => {
    await stopIf(installedAdminWithoutName(member))
    // A question may have been open for hours.
    await recheck(cluster, notReady)
    const commands = [...(await recreateUsers(member, folders)), sh`etcdctl auth enable`]
    await inParts(cluster, ['made', 'changes'], commands, async part => member.change`${part}`)
    await recheck(cluster, async () => !(await isAuthEnabled(member)) && authUnknown(member))
  })
}

export function authUnknown({ name }: Host) {
  return failed(`${name} does not confirm that authentication is on`, {
    state: 'the users exist, but every certificate may still have full access',
    next: ['find the cause, then run the same command again:', runbookCommand('status')],
  })
}

export const usersAreMissing = () =>
  refused('Authentication stays off: it would lock out clients that have no user yet', {
    next: 'run the same command again',
  })

async function missingUsers(member: Host) {
  return (await compare(member, await allUsers(member))).length > 0 && usersAreMissing()
}
