import { failed, type Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { inspect, serving } from '../../cluster/state.ts'
import { type ClientFolder, usesGateway } from '../access.ts'
import { acceptsPassword } from '../passwords.ts'
import { isAuthEnabled, readUsersAndRoles } from '../users.ts'
import { folderText } from './files.ts'

// A folder can be ahead of etcd. Only 13-client-access creates its user, sets its password, and switches authentication on.

const readAuth = async (cluster: Cluster) => {
  const [member] = serving(await inspect(cluster))
  const isOn = member && (await isAuthEnabled(member))
  if (isOn !== undefined) return { member: member!, isOn }
  throw failed('Cannot read whether authentication is on', { next: runbookCommand('status') })
}

/** Whether authentication is on, or would be after the earlier steps of a dry run. */
export const needsLogin = async (cluster: Cluster): Promise<boolean> =>
  cluster.isAuthPlanned || (await readAuth(cluster)).isOn

/** The password of the folder. Undefined while etcd rejects it: the node then keeps its `current` login. */
export const usablePassword = async (cluster: Cluster, folder: ClientFolder, current: unknown) => {
  const password = folderText(cluster, folder, 'password').trim()
  if (password === current) return password
  const { member, isOn } = await readAuth(cluster)
  const isUsable =
    !isOn || member.wouldChange(`user ${folder.user}`) || (await acceptsPassword(member, folder))
  return isUsable ? password : undefined
}

const setUp = (message: string) =>
  refused(message, { kind: 'no-user', next: runbookCommand('13-client-access') })

/** For a node that keeps its login. */
export const passwordNotSet = ({ user }: ClientFolder): Problem =>
  setUp(`The user ${user} does not have the password in its folder yet`)

/** A certificate without a user would lock the client out. */
export const missingUser = async (cluster: Cluster, { user, access }: ClientFolder) => {
  if (usesGateway(access)) return
  const { member, isOn } = await readAuth(cluster)
  if (!isOn || member.wouldChange(`user ${user}`) || (await readUsersAndRoles(member)).users.has(user)) return
  return setUp(`Authentication is on, and etcd has no user ${user} yet`)
}
