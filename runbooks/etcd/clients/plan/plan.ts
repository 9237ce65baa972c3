import type { Problem } from '../../../../lib/errors/problem.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { type ClientFolder, clientFolders, hasNodes, usesGateway } from '../access.ts'
import { obstacleOf } from '../nodes/delivery.ts'
import { lacksCredentials, mayWork } from '../nodes/ready.ts'
import { type Change, revokes } from './change.ts'
import { differencesOf } from './differences.ts'
import type { Client, Reading } from './read.ts'
import type { Lockout } from './refusals.ts'
import * as refuse from './refusals.ts'
import type { Wishes } from './wishes.ts'

// The plan for each client, from the reading and the options. It reads and changes nothing: see docs/decisions/026.

/** How the old credentials of a client end in this run. */
type Ending = {
  /** The change that this run records. */
  starts?: Change
  endsCertificates: boolean
  endsPassword: boolean
  /** No node can stop it. */
  isRevocation: boolean
  /** They end before the delivery. */
  isImmediate: boolean
  lockouts: Lockout[]
  /** The nodes that are locked out until this run has delivered to them. */
  interrupted: string[]
}

export type ClientPlan = Client &
  Ending & {
    /** An option names this client, but the run only finishes an earlier change. */
    isResumed: boolean
    /** The run neither writes nor delivers its folder, and leaves its user alone. */
    isSkipped: boolean
    /** Its recorded change is over once this plan is carried out. */
    finishes: boolean
    /** The nodes that leave the record. With `remove-node`, they lose their access. */
    dropped: Client['leaving']
    /** What this run does not do. It fails with these at its end. */
    refusals: Problem[]
    /** For status. Each has a `kind`. */
    differences: Problem[]
  }

export type Plan = Omit<Reading, 'clients'> & { clients: ClientPlan[] }

const NO_END: Ending = {
  endsCertificates: false,
  endsPassword: false,
  isRevocation: false,
  isImmediate: false,
  lockouts: [],
  interrupted: [],
}

/** Whether a node that works may log in as the second user now. */
const usesSecondUser = ({ user, nodes }: Client): boolean =>
  user?.second !== undefined &&
  (user.password !== 'current' || nodes.some(node => node.condition === 'works' && lacksCredentials(node)))

/** etcd has lost the password that all nodes have. */
const isRepair = ({ user, nodes }: Client): boolean =>
  user?.password === 'other' && !user.second && nodes.length > 0 && !nodes.some(lacksCredentials)

/** The same command resumes a change, and does not replace the credentials again. */
const requestOf = (client: Client, reading: Reading, wishes: Wishes, removesNode: boolean) => {
  const { user } = client.folder
  // With --now, the operator may have lost the new key too. Only pki.from cannot issue another one.
  const isRepeated = client.change === 'revoke' && (!wishes.isUrgent || reading.hasProvidedCertificates)
  const isRevoked = wishes.revoke.includes(user)
  if (isRevoked && !isRepeated) return { starts: 'revoke' as const }
  if (removesNode) return { starts: 'remove-node' as const }
  if (isRevoked) return { isResumed: true }
  if (!wishes.newPassword.includes(user)) return {}
  return usesSecondUser(client) && !wishes.isUrgent
    ? { isResumed: true }
    : { starts: 'new-password' as const }
}

const mustReplacePassword = (client: Client, reading: Reading, wishes: Wishes, starts?: Change): boolean => {
  const { user, folder, change } = client
  // After a restore, all users get the passwords in their folders. The nodes have those already.
  if (!user?.exists || (reading.isRestored && !starts)) return false
  if (user.password === 'former' || user.password === 'other') return true
  if (!usesGateway(folder.access)) return false
  return Boolean(
    starts || (user.password === 'unknown' && revokes(change)) || (wishes.isUrgent && user.second),
  )
}

/** `staying` are the recorded nodes that the inventory lacks, and that this run does not remove on purpose. */
const lockoutsOf = (client: Client, needsLogin: boolean, staying: Client['leaving']): Lockout[] => {
  const ofNodes = client.nodes.filter(mayWork).flatMap(state => {
    const own = state.condition === 'unknown' ? obstacleOf(state) : state.problem
    // The run creates a missing user before its delivery.
    const restarts = needsLogin || Boolean(state.delivery?.restarts.length)
    const cause =
      (own?.kind !== 'no-user' && own) || (needsLogin && client.unread) || (restarts && state.restartObstacle)
    return cause ? { name: state.node.name, cause } : []
  })
  const { unlisted } = client.obstacles
  if (unlisted) ofNodes.push({ name: unlisted.details.host!, cause: unlisted })
  return [...ofNodes, ...staying.map(node => ({ name: node.address, cause: refuse.notListed([node]) }))]
}

const endingOf = (client: Client, reading: Reading, wishes: Wishes, starts?: Change): Ending => {
  const { folder, change, user } = client
  const endsCertificates = revokes(starts) || client.hasWaitingCertificate
  const endsPassword = mustReplacePassword(client, reading, wishes, starts)
  if (!endsCertificates && !endsPassword && !starts) return NO_END

  const isRevocation = revokes(starts) || (revokes(change) && user?.password !== 'current')
  const isForced = wishes.isUrgent || reading.isRestored || !reading.member
  const isImmediate = Boolean(isForced || !hasNodes(folder) || (revokes(starts) && usesSecondUser(client)))
  const staying = revokes(starts) && wishes.mayAskName ? [] : client.leaving
  const isNoticed = (endsCertificates || endsPassword) && folder.access.nodes !== undefined
  const lockouts = isNoticed ? lockoutsOf(client, endsPassword, staying) : []
  const spared = [...client.nodes.filter(one => !mayWork(one)).map(({ node }) => node), ...lockouts]
  const others = client.nodeNames.filter(name => !spared.some(one => one.name === name))
  if (!starts && !endsCertificates && isRepair(client) && !staying.length)
    return { ...NO_END, endsPassword, isImmediate: true }
  const interrupted = isNoticed && isImmediate ? others : []
  return { starts, endsCertificates, endsPassword, isRevocation, isImmediate, lockouts, interrupted }
}

/** Why the old password must stay valid. */
const keepsPassword = (client: Client, ending: Ending, wishes: Wishes): Problem | undefined => {
  const { folder, user, change, obstacles } = client
  const { starts, lockouts } = ending
  const { isUrgent, allowDowntime, clientsUpdated, isIncluded } = wishes
  if (!ending.endsPassword) return
  const isAsked = starts || change || clientsUpdated || (hasNodes(folder) && !isIncluded)
  if (user?.password === 'other' && !isAsked)
    return refuse.wouldReplacePassword(folder, client.hadOtherPassword)
  if (usesGateway(folder.access) && obstacles.lockout && !isUrgent && !allowDowntime)
    return refuse.wouldHarm(obstacles.lockout)
  if (ending.isRevocation) return
  const isNamed = wishes.newPassword.includes(folder.user)
  const mayLockOut = wishes.mayAskName && (isUrgent || (isNamed && wishes.hasName))
  if (lockouts.length && !mayLockOut) return refuse.wouldLockOut(folder, lockouts, starts !== undefined)
  if (user?.second === 'other' && usesGateway(folder.access) && !starts && !isUrgent)
    return refuse.changedAgain(folder)
}

/** Why this run must not record the change. */
const cannotStart = (
  client: Client,
  reading: Reading,
  ending: Ending,
  wishes: Wishes,
): Problem | undefined => {
  const { folder, obstacles, nodes } = client
  const { starts, lockouts } = ending
  const noNewFiles = obstacles.issue ?? obstacles.folder
  if (starts === 'new-password')
    return noNewFiles ?? reading.unread ?? client.unread ?? keepsPassword(client, ending, wishes)
  if (obstacles.replacement) return obstacles.replacement
  if (wishes.isUrgent) return
  const obstacle = noNewFiles ?? (wishes.allowDowntime ? undefined : obstacles.lockout)
  if (obstacle) return refuse.wouldStayLockedOut(folder, obstacle, starts === 'revoke')
  const canTakeIt = nodes.some(
    ({ node, problem }) => !problem && !lockouts.some(one => one.name === node.name),
  )
  if (starts === 'remove-node' && lockouts.length && !canTakeIt)
    return refuse.noNodeCanTakeIt(client.leaving, lockouts)
}

/** Why the run must leave this client alone. Only a revocation that waits for no delivery needs no new files. */
const cannotGoOn = ({ folder, obstacles }: Client, ending: Ending): Problem | undefined => {
  const { starts, endsCertificates, endsPassword, isImmediate } = ending
  if (starts || (isImmediate && endsCertificates)) return
  const noNewFiles = obstacles.issue ?? obstacles.folder
  if (endsCertificates) return noNewFiles && refuse.notFinished(folder.user, noNewFiles)
  return endsPassword ? noNewFiles : obstacles.folder
}

const planClient = (client: Client, reading: Reading, wishes: Wishes): ClientPlan => {
  const { folder, leaving } = client
  const differences = differencesOf(client, reading)
  const skip = (refusal: Problem): ClientPlan => ({
    ...client,
    ...NO_END,
    isResumed: false,
    isSkipped: true,
    finishes: false,
    dropped: [],
    refusals: [refusal],
    differences,
  })
  if (client.wasRemoved && !wishes.mayAskName) return skip(refuse.notReturning(folder))

  // Without the key `nodes`, the runs only stop their deliveries.
  const removesNode = leaving.length > 0 && folder.access.nodes !== undefined
  const request = requestOf(client, reading, wishes, removesNode && Boolean(wishes.mayAskName))
  const requested = endingOf(client, reading, wishes, request.starts)
  const refusal = request.starts && cannotStart(client, reading, requested, wishes)

  // A change that is already recorded goes on.
  let ending = refusal ? endingOf(client, reading, wishes) : requested
  const obstacle = cannotGoOn(client, ending)
  if (obstacle) return skip(refusal || obstacle)
  const kept = ending.starts ? undefined : keepsPassword(client, ending, wishes)
  if (kept) ending = ending.endsCertificates ? { ...ending, endsPassword: false } : NO_END

  const isConfirmed = wishes.mayAskName && (!removesNode || revokes(ending.starts))
  return {
    ...client,
    ...ending,
    isResumed: Boolean(request.isResumed),
    isSkipped: false,
    finishes: !kept && !client.unread && !reading.unread,
    dropped: isConfirmed ? leaving : [],
    refusals: [
      refusal || kept,
      leaving.length > 0 && !wishes.mayAskName && refuse.notRemoving(leaving),
      client.unread,
    ].filter(problem => problem instanceof Error),
    differences,
  }
}

export const planClients = (reading: Reading, wishes: Wishes = { revoke: [], newPassword: [] }): Plan => ({
  ...reading,
  clients: reading.clients.map(client => planClient(client, reading, wishes)),
})

/** The present folders of these clients. A folder that the run has written has other earlier versions. */
export const foldersOf = (cluster: ClusterSpec, clients: ClientPlan[]): ClientFolder[] => {
  const users = new Set(clients.map(({ folder }) => folder.user))
  return clientFolders(cluster).filter(({ user }) => users.has(user))
}
