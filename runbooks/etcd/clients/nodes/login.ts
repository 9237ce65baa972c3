import { type Problem, refused, runbookCommand, unlessInterrupted } from '../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { inspect, serving } from '../../cluster/state.ts'
import { type ClientFolder, secondUser, usesGateway } from '../access.ts'
import { acceptsPassword } from '../passwords.ts'
import { hasUser, isAuthEnabled, unknownAuth } from '../users.ts'
import { folderText } from './files.ts'

// A folder can be ahead of etcd. Only 13-client-access creates its user, sets its password, and switches authentication on.

export type Login = { username: string; password: string }

/** `isOn` is also true after the earlier steps of a dry run. */
export const readAuth = async (cluster: Cluster) => {
  const [member] = serving(await inspect(cluster))
  if (!member) throw unknownAuth('no member serves')
  const isOn = await isAuthEnabled(member)
  return { member, isOn: isOn || member.wouldChange('authentication'), checksPasswords: isOn }
}

/** The client's user or its second user, if it has the password of the folder. Undefined if neither has: the node then keeps its `current` login. */
export const usableLogin = async (
  cluster: Cluster,
  folder: ClientFolder,
  current: { username?: unknown; password?: unknown },
): Promise<Login | undefined> => {
  const password = folderText(folder, 'password').trim()
  if (current.username === folder.user && current.password === password)
    return { username: folder.user, password }
  const { member, checksPasswords } = await readAuth(cluster)
  for (const username of [folder.user, secondUser(folder.user)])
    if (
      !checksPasswords ||
      member.wouldChange(`user ${username}`) ||
      (await acceptsPassword(member, folder, username))
    )
      return { username, password }
}

const setUp = (message: string) =>
  refused(message, { kind: 'no-user', next: runbookCommand('13-client-access') })

/** For a node that keeps its login. */
export const passwordNotSet = ({ user }: ClientFolder): Problem =>
  setUp(`The user ${user} does not have the password in its folder yet`)

/** A certificate without a user would lock the client out. */
export const missingUser = async (cluster: Cluster, { user, access }: ClientFolder) => {
  if (usesGateway(access)) return
  // Each delivery makes the run read the hosts again. A list of users needs quorum, so it saves an inspection of all members.
  const last = cluster.runState.lastAskedForUsers
  if (last && (await hasUser(last, user).catch(unlessInterrupted)) === true) return
  const { member, checksPasswords } = await readAuth(cluster)
  cluster.runState.lastAskedForUsers = member
  if (!checksPasswords || member.wouldChange(`user ${user}`) || (await hasUser(member, user))) return
  return setUp(`Authentication is on, and etcd has no user ${user} yet`)
}
