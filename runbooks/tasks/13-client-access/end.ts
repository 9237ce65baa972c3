import { failed, refused, runbookCommand, stopIf, unlessInterrupted } from '../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { describeFolders, hasNodes, secondUser, usesGateway } from '../../etcd/clients/access.ts'
import { deliverFolders } from '../../etcd/clients/credentials.ts'
import { isBroken, stoppedDelivery } from '../../etcd/clients/nodes/deliver.ts'
import { readNodes } from '../../etcd/clients/nodes/delivery.ts'
import type { NodeState } from '../../etcd/clients/nodes/layout.ts'
import { lacksCredentials, mayWork, notCurrent } from '../../etcd/clients/nodes/ready.ts'
import { passwordWouldBeLogged } from '../../etcd/clients/passwords.ts'
import { forgetChange, serialsToRevoke } from '../../etcd/clients/plan/change.ts'
import { type ClientPlan, foldersOf, type Plan } from '../../etcd/clients/plan/plan.ts'
import { describeCause, wouldLockOut } from '../../etcd/clients/plan/refusals.ts'
import { programOf } from '../../etcd/clients/programs/index.ts'
import { readUsersAndRoles } from '../../etcd/clients/users.ts'
import { recordCertificateSerials } from '../../etcd/pki/serial-record.ts'
import { markOpenWatches, revoke } from '../../etcd/service/revoke.ts'
import { failAtEnd, setLockedOut } from './left-undone.ts'
import { needsPassword } from './lockout.ts'
import type { NamingRun } from './named-clients.ts'
import { deleteSecondUsers } from './update-users.ts'
import { recreateUser } from './user-resources.ts'

// Ends the old credentials of listed clients, as far as the plan and the nodes allow.

const ends = ({ endsCertificates, endsPassword }: ClientPlan) => endsCertificates || endsPassword

/** The run ends no password of this client, and keeps its record. */
export const keepingPassword = (client: ClientPlan): ClientPlan => ({
  ...client,
  endsPassword: false,
  finishes: false,
})

/** The nodes of each client that may need etcd, and that still lack its new credentials. */
async function missedNodes(cluster: Cluster, clients: ClientPlan[]) {
  const states = await readNodes(cluster, foldersOf(cluster, clients))
  return (client: ClientPlan): NodeState[] =>
    states.filter(state => {
      const isOwn = (one: NodeState) => one.node.name === state.node.name
      // A node that is locked out can crash.
      const hasCrashed = state.condition === 'broken' && client.nodes.filter(isOwn).every(mayWork)
      const needsEtcd = mayWork(state) || hasCrashed
      return state.folder.user === client.folder.user && needsEtcd && lacksCredentials(state)
    })
}

/** The lockouts of the plan that the inventory does not list, so no delivery can end them. */
const unlisted = ({ lockouts, nodeNames }: ClientPlan) =>
  lockouts.flatMap(({ name }) => (nodeNames.includes(name) ? [] : name))

async function replacePasswords(run: Run, member: Host, clients: ClientPlan[]) {
  const { cluster, change } = run
  const folders = foldersOf(cluster, clients)
  await stopIf(folders.some(({ access }) => usesGateway(access)) && passwordWouldBeLogged(member))
  const immediate = clients.filter(({ isImmediate }) => isImmediate)
  // From now on, a copy of pki/ with the old password is refused.
  if (immediate.length) await recordCertificateSerials(run)
  await markOpenWatches(run, member)
  // Without a delivery first, a second user can only have an earlier password.
  await deleteSecondUsers(run, member, foldersOf(cluster, immediate))
  const { roles } = await readUsersAndRoles(member)
  const commands = folders.map(folder => recreateUser(folder, folder.access.all || roles.has(folder.user)))
  await change(
    'Replace the old passwords',
    [member],
    () => inParts(cluster, ['replaced', 'passwords'], commands, async part => member.change`${part}`),
    {
      notes: folders.map(({ user }) => ({
        host: member.name,
        what: `user ${user}`,
        how: 'end its old password',
      })),
    },
  )
}

/** Protects the clients that a short loss of etcd would harm. Returns them all, but a client that refuses keeps its password. */
async function protect(run: NamingRun, clients: ClientPlan[]): Promise<ClientPlan[]> {
  const kept: ClientPlan[] = []
  const delivered = clients.filter(one => ends(one) && hasNodes(one.folder))
  const isUrgent = (one: ClientPlan) =>
    one.isImmediate || one.isRevocation || one.endsCertificates || one.lockouts.length > 0
  for (const [program, own] of Map.groupBy(delivered, ({ folder }) => programOf(folder))) {
    const urgent = own.filter(isUrgent)
    if (urgent.length) await program.beforeEnd?.(run, foldersOf(run.cluster, urgent), true)
    for (const client of own.filter(one => !isUrgent(one)))
      await program.beforeEnd?.(run, [client.folder], false).catch(error => {
        kept.push(client)
        failAtEnd(run, unlessInterrupted(error))
      })
  }
  return clients.map(client => (kept.includes(client) ? keepingPassword(client) : client))
}

/** All clients reconnect once, for both the passwords and the certificates. Returns the clients, as far as they have got. */
async function endCredentials(run: NamingRun, member: Host | undefined, clients: ClientPlan[]) {
  const { cluster, options, report } = run
  if (!clients.some(ends)) return clients
  const replaced = clients.filter(({ endsPassword }) => endsPassword)
  const failure =
    member && replaced.length > 0 && (await replacePasswords(run, member, replaced).catch(unlessInterrupted))

  const users = clients.flatMap(({ folder, endsCertificates }) => (endsCertificates ? folder.user : []))
  if (users.length)
    await revoke(run, 'Update the certificate revocation list', await serialsToRevoke(cluster, users))
  else await revoke(run, 'Close the client connections', [])
  if (failure) {
    failAtEnd(
      run,
      failed(failure.message, {
        ...failure.details,
        state: `the old password of ${describeFolders(foldersOf(cluster, replaced))} may still work`,
      }),
    )
    return clients.map(client => (client.endsPassword ? keepingPassword(client) : client))
  }

  const byHand = replaced.filter(({ folder }) => usesGateway(folder.access) && !hasNodes(folder))
  if (!options.dryRun) await report(byHand.map(({ folder }) => needsPassword(cluster, folder)))
  return clients
}

/** `all`, with the newer plans of `changed`. */
const updated = (all: ClientPlan[], changed: ClientPlan[]) =>
  all.map(client => changed.find(({ folder }) => folder === client.folder) ?? client)

/** Ends the credentials that wait for no delivery. Returns all clients that the run goes on with. */
export async function endImmediately(run: NamingRun, plan: Plan): Promise<ClientPlan[]> {
  const all = plan.clients.filter(({ isSkipped }) => !isSkipped)
  const clients = await protect(
    run,
    all.filter(one => one.isImmediate && ends(one)),
  )
  for (const one of clients)
    setLockedOut(run, one, [...one.interrupted, ...one.lockouts.map(({ name }) => name)])
  return updated(all, await endCredentials(run, plan.member, clients))
}

/** Only a revocation, or the cluster's name, ends a password that a node still needs. */
function ifNodesAreReady(run: NamingRun, client: ClientPlan, missed: NodeState[]): ClientPlan {
  const { folder, lockouts, endsPassword, isRevocation } = client
  const unnamed = missed.filter(
    state => !isBroken(state) && !lockouts.some(({ name }) => name === state.node.name),
  )
  if (!endsPassword || isRevocation || !unnamed.length) return client
  const stop = stoppedDelivery(run.cluster, [folder])
  const causes = unnamed.map(state => ({ name: state.node.name, cause: stop ?? notCurrent(state)! }))
  failAtEnd(run, wouldLockOut(folder, causes))
  return keepingPassword(client)
}

/** Ends the old credentials of the clients that have had their delivery. Their nodes then return from the second user. */
export async function endAfterDelivery(run: NamingRun, member: Host, all: ClientPlan[]): Promise<void> {
  const { cluster } = run
  const { early = [], waiting = [] } = Object.groupBy(all.filter(ends), one =>
    one.isImmediate ? 'early' : 'waiting',
  )
  const missedBy = await missedNodes(cluster, [...early, ...waiting])
  const verified = waiting.map(client => ifNodesAreReady(run, client, missedBy(client)))
  const ending = await protect(run, verified)
  const missed = (client: ClientPlan) => missedBy(client).map(({ node }) => node.name)
  for (const client of [...early, ...ending.filter(ends)])
    setLockedOut(run, client, [...missed(client), ...unlisted(client)])
  const ended = await endCredentials(run, member, ending)

  const replaced = ended.filter(({ endsPassword }) => endsPassword)
  const folders = foldersOf(cluster, replaced)
  await deliverFolders(run, folders, { ending: folders })
  const stillMissedBy = await missedNodes(
    cluster,
    replaced.filter(one => missed(one).length),
  )
  for (const client of replaced) {
    const still = stillMissedBy(client).map(({ node }) => node.name)
    setLockedOut(run, client, [...missed(client).filter(name => still.includes(name)), ...unlisted(client)])
  }

  const done = updated(all, ended).filter(({ finishes }) => finishes)
  await deleteUnusedSecondUsers(run, member, done)
  for (const { folder } of done) forgetChange(folder)
}

/** A second user stays while a node may still log in with it. A node that is locked out does not. */
async function deleteUnusedSecondUsers(run: NamingRun, member: Host, all: ClientPlan[]) {
  const { cluster } = run
  const clients = all.filter(one => one.user?.second || (one.endsPassword && !one.isImmediate))
  const missedBy = await missedNodes(cluster, clients)
  const unused: ClientPlan[] = []
  for (const client of clients) {
    const { folder, user, starts, isImmediate } = client
    const wasInUse = user?.second === 'current' && !starts
    const lockedOut = cluster.runState.lockedOut?.get(folder.user) ?? client.lockouts.map(({ name }) => name)
    const users = missedBy(client).filter(
      state => !isImmediate && !isBroken(state) && (wasInUse || !lockedOut.includes(state.node.name)),
    )
    if (users.length) failAtEnd(run, stillInUse(folder.user, users))
    else unused.push(client)
  }
  await deleteSecondUsers(run, member, foldersOf(cluster, unused))
}

const stillInUse = (user: string, nodes: NodeState[]) =>
  refused(
    `${names(nodes.map(({ node }) => node))} may still log in as ${secondUser(user)}, so that user stays`,
    {
      because: describeCause(notCurrent(nodes[0]!)!),
      state: `the old password of ${user} has ended`,
      next: [
        'when such a node can take its files, run the same command again.',
        "To delete the user anyway, run this and type the cluster's name:",
        runbookCommand('13-client-access', '--now'),
      ],
    },
  )
