import { refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import { isFailedRead } from '../../../lib/ssh/read-error.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import {
  type ClientFolder,
  hasNodes,
  passwordMarker,
  roleOf,
  secondUser,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { changeCredentials } from '../../etcd/clients/credentials.ts'
import { readNodes } from '../../etcd/clients/nodes/delivery.ts'
import { notCurrent } from '../../etcd/clients/nodes/ready.ts'
import { acceptsPassword, addUser } from '../../etcd/clients/passwords.ts'
import { readUsersAndRoles } from '../../etcd/clients/users.ts'
import { endWatches, markOpenWatches } from '../../etcd/service/revoke.ts'
import { passwordMustEnd } from './end-access.ts'
import type { NewPasswords } from './new-passwords.ts'
import { allUsers, type UserResource } from './user-resources.ts'

// An etcd user has one password. So the nodes log in as a second user with the new password, until their own user has it too.

/** Takes the result of `updateUsers`. */
export async function changePasswords(
  run: Run,
  member: Host,
  { updated, later }: Record<'updated' | 'later', ClientFolder[]>,
  asked: NewPasswords,
) {
  const { urgent = [], usual = [] } = Object.groupBy(later, one =>
    passwordMustEnd(one) ? 'urgent' : 'usual',
  )
  await throughSecondUsers(run, member, urgent, asked, true)
  for (const one of updated) one.store.remove(passwordMarker(one))
  await throughSecondUsers(run, member, usual, asked, false)
  await deleteSecondUsers(run, member, updated)
}

async function throughSecondUsers(
  run: Run,
  member: Host,
  folders: ClientFolder[],
  asked: NewPasswords,
  mustEnd: boolean,
) {
  if (!folders.length) return
  await changeCredentials(run, {
    folders,
    issue: async () => {
      await asked.write(folders)
      await run.ensure('Create second users with the new passwords', [member], () =>
        folders.filter(({ access }) => usesGateway(access)).map(folder => withSecondUser(folder, mustEnd)),
      )
    },
    end: {
      waitsFor: mustEnd ? 'none' : 'working',
      state: 'the old passwords still work. To end them although that locks a node out, add --now',
      work: async () => {
        await markOpenWatches(run, member)
        await run.ensure('Replace the old passwords', [member], host => allUsers(host, folders))
        await endWatches(run)
      },
    },
  })
}

const withSecondUser =
  (folder: ClientFolder, mustEnd: boolean): UserResource =>
  async member => {
    const name = secondUser(folder.user)
    const { users } = await readUsersAndRoles(member, [name])
    const isOutdated = users.has(name) && !(await acceptsPassword(member, folder, name))
    if (isOutdated && !mustEnd)
      throw refused(`The password of ${folder.user} has changed again, before the last change was finished`, {
        because: `some nodes may log in as ${name}, with the password of that change`,
        next: [
          'put that password back into the folder, and run this again. Or lock those nodes out until their delivery:',
          runbookCommand('13-client-access', '--now'),
        ],
      })
    if (!isOutdated && users.get(name)?.length) return
    const script = sh`
      ${isOutdated ? sh`etcdctl user delete ${name}` : []}
      ${isOutdated || !users.has(name) ? addUser(folder, name) : []}
      etcdctl user grant-role ${name} ${roleOf(folder.user, folder.access)}`
    return { resource: `user ${name}`, how: `create, with the rights of ${folder.user}`, script }
  }

/** A second user stays while a running node may still log in with it. `all`: also then. */
export async function deleteSecondUsers(run: Run, member: Host, clients: ClientFolder[], all = false) {
  const { cluster, ensure } = run
  const { users } = await readUsersAndRoles(member)
  const folders = clients.filter(
    ({ user }) => users.has(secondUser(user)) || member.wouldChange(`user ${secondUser(user)}`),
  )
  const nodes = all ? [] : await readNodes(cluster, folders.filter(hasNodes))
  const unread = nodes.map(({ problem }) => problem).find(isFailedRead)
  if (unread) atVeryEnd(run, () => stopIf(unread))
  const isUsed = async (folder: ClientFolder) =>
    !all &&
    usesGateway(folder.access) &&
    (nodes.some(one => one.folder === folder && !one.node.unreachable && notCurrent(one)) ||
      (!member.wouldChange(`user ${folder.user}`) && !(await acceptsPassword(member, folder))))
  const used = await Promise.all(folders.map(isUsed))
  const names = folders.flatMap(({ user }, at) => (used[at] ? [] : secondUser(user)))
  if (names.length) await ensure('Delete the second users', [member], () => names.map(withoutUser))
}

const withoutUser =
  (name: string): UserResource =>
  async member =>
    (await readUsersAndRoles(member)).users.has(name) || member.wouldChange(`user ${name}`)
      ? { resource: `second user ${name}`, how: 'remove', script: sh`etcdctl user delete ${name}` }
      : undefined
