import { type Problem, unlessInterrupted } from '../../../../lib/errors/problem.ts'
import { gather } from '../../../../lib/steps/facts.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { attempt } from '../../../../lib/util/functions.ts'
import { inspect, serving } from '../../cluster/state.ts'
import { nodeSpecs } from '../../inventory/cluster.ts'
import { hasProvidedCertificates } from '../../pki/ca.ts'
import { type ClientFolder, clientFolders, hasNodes, secondUser, usesGateway, wasRemoved } from '../access.ts'
import { draftFolders, folderChanges, hasOutdatedFile } from '../folder.ts'
import { readKeptEndpoints } from '../kept-endpoints.ts'
import { foldersWithNodes, readNodes } from '../nodes/delivery.ts'
import type { NodeState } from '../nodes/layout.ts'
import { changedNodes, type RecordedNode } from '../nodes/record.ts'
import {
  acceptsFormerPassword,
  acceptsPassword,
  hasChangedPassword,
  passwordOf,
  passwordWouldBeLogged,
  withRejectedPassword,
} from '../passwords.ts'
import { programOf } from '../programs/index.ts'
import { restoredAccess } from '../restored.ts'
import { excessRights, missingRights, type UsersAndRoles } from '../rights.ts'
import { adminUsers, isAuthEnabled, readUsersAndRoles } from '../users.ts'
import { type Change, recordedChange, revokes, waitingCertificates } from './change.ts'
import { cannotIssue, harmOfLockout, notReplaceable } from './obstacles.ts'
import { type PlanningRun, wishesOf } from './wishes.ts'

// Reads each client: its folder, its user in etcd, and its nodes. plan.ts draws the conclusions.

/** A client's user, while authentication is on. */
export type User = {
  exists: boolean
  /** It has no role, and its folder is new or up to date. So its missing rights are not wider than before. */
  isUnset: boolean
  /** The rights that differ from the inventory. */
  missing: string[]
  excess: string[]
  /** `other`: etcd rejects the password in the folder. `former`: etcd still accepts that of a client which now has none. */
  password: 'current' | 'other' | 'former' | 'unknown'
  /** Whether the second user has the password in the folder. Undefined if it does not exist. */
  second?: 'current' | 'other' | 'unknown'
}

export type Client = {
  folder: ClientFolder
  /** Its folder has a password, or needs none. */
  hasPassword: boolean
  /** An earlier run has removed this client. */
  wasRemoved: boolean
  change?: Change
  /** The PKI directory has revoked a certificate that the members still accept. */
  hasWaitingCertificate: boolean
  /** Undefined while authentication is off or unknown, and for an admin. */
  user?: User
  /** Why a login has no result. */
  unread?: Problem
  nodeNames: string[]
  /** A run reads only the nodes that its plan depends on. The delivery reads the others. */
  nodes: (NodeState & { restartObstacle?: Problem })[]
  leaving: RecordedNode[]
  returning: RecordedNode[]
  /** Only for a run. See obstacles.ts. */
  obstacles: Partial<Record<'folder' | 'issue' | 'replacement' | 'lockout' | 'unlisted', Problem>>
  hadOtherPassword?: boolean
}

export type Reading = {
  /** A member that serves. Users and roles are replicated, so one is enough. */
  member?: Host
  /** Why the users are unknown. */
  unread?: Problem
  isRestored: boolean
  hasProvidedCertificates: boolean
  clients: Client[]
}

type Users = UsersAndRoles & { member: Host; admins: string[] }

/** Undefined while authentication is off, because users then give no access. */
const readUsers = async (member: Host): Promise<Users | undefined> => {
  const [isOn, admins, found] = await Promise.all([
    isAuthEnabled(member),
    adminUsers(member),
    readUsersAndRoles(member),
  ])
  return isOn ? { ...found, member, admins } : undefined
}

const readPassword = async (member: Host, folder: ClientFolder): Promise<User['password']> => {
  if (!usesGateway(folder.access)) return (await acceptsFormerPassword(member, folder)) ? 'former' : 'current'
  return (await withRejectedPassword(member, [folder])).size ? 'other' : 'current'
}

const readUser = async (folder: ClientFolder, found?: Users): Promise<Pick<Client, 'user' | 'unread'>> => {
  if (!found || found.admins.includes(folder.user)) return {}
  const { member, users } = found
  const second = secondUser(folder.user)
  const user: User = {
    exists: users.has(folder.user),
    isUnset:
      !users.get(folder.user)?.length &&
      !(folder.store.exists(folder.path) && hasOutdatedFile(member.cluster, folder)),
    missing: missingRights(folder.user, folder.access, found),
    excess: excessRights(folder.user, folder.access, found),
    password: 'unknown',
    second: users.has(second) ? 'unknown' : undefined,
  }
  try {
    const leak = passwordWouldBeLogged(member)
    if (leak && usesGateway(folder.access)) throw leak
    user.password = user.exists ? await readPassword(member, folder) : 'current'
    user.second &&= (await acceptsPassword(member, folder, second)) ? 'current' : 'other'
    return { user }
  } catch (error) {
    return { user, unread: unlessInterrupted(error) }
  }
}

/** Reads the nodes as if a missing folder or password were written. */
const nodesBeforeChange = async (cluster: Cluster, { folder, hasPassword }: Client) => {
  const isWritten = hasPassword && foldersWithNodes(cluster, [folder]).length
  const [current = folder] = isWritten ? [] : await draftFolders(cluster, [folder]).catch(() => [])
  const nodes = await readNodes(cluster, [current])
  return Promise.all(
    nodes.map(async (node, at) => ({
      ...node,
      restartObstacle: await node.delivery
        ?.restartObstacle?.(nodes.toSpliced(at, 1))
        .catch(unlessInterrupted),
    })),
  )
}

/** What a run must know before it changes the credentials of this client. */
const readForRun = async (run: PlanningRun, client: Client, member?: Host): Promise<Partial<Client>> => {
  const { cluster } = run
  const { folder, user, change, leaving, hasWaitingCertificate } = client
  const { revoke, newPassword, isUrgent } = wishesOf(run)
  const asObstacle = (read: Promise<Problem | undefined> | undefined) => read?.catch(unlessInterrupted)
  const { wrongFolder, missedNodes } = programOf(folder)
  const isNamed = [...revoke, ...newPassword].includes(folder.user)
  const differs = user?.second || (user?.exists && user.password !== 'current')
  if (!isNamed && !change && !hasWaitingCertificate && !leaving.length && !differs) {
    const isWritten = wrongFolder && folderChanges(cluster, [folder]).length > 0
    return { obstacles: { folder: isWritten ? await asObstacle(wrongFolder(run, folder)) : undefined } }
  }

  const mayRevoke = revoke.includes(folder.user) || leaving.length > 0
  // A node that hangs must not delay an urgent revocation.
  const skipsNodes = isUrgent && (mayRevoke || revokes(change) || hasWaitingCertificate)
  const nodes = member && hasNodes(folder) && !skipsNodes ? await nodesBeforeChange(cluster, client) : []
  const isShrinking = leaving.length > 0 || change === 'remove-node'
  // Any other node may be the one that runs without an entry.
  const knowsAllNodes =
    nodes.length > 0 && !isShrinking && nodes.every(one => one.delivery && one.condition !== 'unknown')
  return gather({
    nodes,
    obstacles: gather({
      folder: asObstacle(wrongFolder?.(run, folder)),
      issue: asObstacle(cannotIssue(run, folder, member)),
      replacement: mayRevoke ? asObstacle(notReplaceable(cluster, folder, revoke)) : undefined,
      lockout: member && !hasNodes(folder) ? asObstacle(harmOfLockout(member, folder)) : undefined,
      unlisted: knowsAllNodes ? asObstacle(missedNodes?.(folder, nodes, cluster)) : undefined,
    }),
    hadOtherPassword:
      hasChangedPassword(cluster, folder) || (!client.hasPassword && folder.store.exists(folder.path)),
  })
}

/** Without `run`, it reads for status: all nodes, with their checks. */
export async function readClients(
  cluster: Cluster,
  folders = clientFolders(cluster),
  run?: PlanningRun,
): Promise<Reading> {
  cluster.runState.adoptsClients = run?.options.adopt
  const [member] = serving(await inspect(cluster))
  let unread: Problem | undefined
  const { found, restored, waiting, recorded, nodes } = await gather({
    found:
      member && folders.length
        ? readUsers(member).catch(error => {
            unread = unlessInterrupted(error)
            return undefined
          })
        : undefined,
    restored: restoredAccess(cluster),
    endpoints: run && readKeptEndpoints(cluster),
    waiting: run ? waitingCertificates(cluster) : [],
    recorded: changedNodes(cluster),
    // Without etcd, it is unknown which login a node needs.
    nodes: member && !run ? readNodes(cluster, foldersWithNodes(cluster, folders), { runsChecks: true }) : [],
  })
  // Many logins need several scripts. `readUser` repeats each that fails.
  if (found && !passwordWouldBeLogged(found.member))
    await withRejectedPassword(found.member, folders).catch(unlessInterrupted)

  const nodesOf = Map.groupBy(nodes, ({ folder }) => folder.user)
  const readClient = async (folder: ClientFolder): Promise<Client> => {
    const isOwn = ({ user }: RecordedNode) => user === folder.user
    const client: Client = {
      folder,
      hasPassword: !usesGateway(folder.access) || hasPasswordFile(folder),
      wasRemoved: wasRemoved(cluster, folder),
      change: recordedChange(folder),
      hasWaitingCertificate: waiting.some(({ name }) => name === folder.user),
      ...(await readUser(folder, found)),
      nodeNames: nodeSpecs(cluster, folder.access).map(({ name }) => name),
      nodes: nodesOf.get(folder.user) ?? [],
      leaving: recorded.leaving.filter(isOwn),
      returning: recorded.returning.filter(isOwn),
      obstacles: {},
    }
    return { ...client, ...(run && (await readForRun(run, client, member))) }
  }
  return {
    member,
    unread,
    isRestored: Boolean(restored),
    hasProvidedCertificates: hasProvidedCertificates(cluster, 'client'),
    clients: await Promise.all(folders.map(readClient)),
  }
}

const hasPasswordFile = (folder: ClientFolder): boolean => Boolean(attempt(() => passwordOf(folder)))
