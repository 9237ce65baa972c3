import { refused, runbookCommand, stopIf, unlessInterrupted } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type ClientFolder, describeFolders, usesGateway } from '../../etcd/clients/access.ts'
import { deliveryObstacle } from '../../etcd/clients/credentials.ts'
import { ensureClientFolders, folderChanges } from '../../etcd/clients/folder.ts'
import { caNotTrusted, wronglyListed } from '../../etcd/clients/plan/obstacles.ts'
import { type ClientPlan, foldersOf, type Plan } from '../../etcd/clients/plan/plan.ts'
import { notFinished } from '../../etcd/clients/plan/refusals.ts'
import { pendingClientEndpoint, pendingLoadBalancers } from '../../etcd/network/old-endpoints.ts'
import { recordCertificateSerials } from '../../etcd/pki/serial-record.ts'
import { keepingPassword } from './end.ts'
import { wouldGiveHostAUser } from './host-users.ts'
import { failAtEnd } from './left-undone.ts'
import { updateUsers } from './update-users.ts'
import { withSecondUser } from './user-resources.ts'

// Issues new credentials. The old credentials keep working.

const waitsForDelivery = ({ endsCertificates, isImmediate }: ClientPlan) => endsCertificates && !isImmediate

/** A folder gets its endpoints from the inventory. all.ts applies them first. */
async function requireEndpoints({ cluster, isIncluded, report }: Run, folders: ClientFolder[]) {
  if (isIncluded || !folderChanges(cluster, folders).length) return
  const pending = await pendingClientEndpoint(cluster, { forFolders: true })
  if (pending)
    throw refused(pending.message, {
      ...pending.details,
      state: 'revoked certificates stay revoked. No folder was written, and no permission was changed',
    })
  await report(pendingLoadBalancers(cluster))
}

export async function writeFolders(run: Run<'clients-updated'>, clients: ClientPlan[]): Promise<void> {
  const folders = foldersOf(run.cluster, clients)
  const waiting = foldersOf(run.cluster, clients.filter(waitsForDelivery))
  try {
    await run.check('Check that the hosts trust the client CA', caNotTrusted(run))
    await requireEndpoints(run, folders)
    await stopIf(wronglyListed(run))
    await ensureClientFolders(run, folders)
    await recordCertificateSerials(run)
    // Without a delivery, the revocation would lock out every node.
    await stopIf(waiting.length > 0 && deliveryObstacle(run, waiting))
  } catch (error) {
    throw waiting.length ? notFinished(describeFolders(waiting), unlessInterrupted(error)) : error
  }
}

export const requireMember = ({ cluster }: Run, { member }: Plan): Host => {
  if (member) return member
  throw refused(`No member of ${cluster.name} serves requests, so users and roles cannot be updated`, {
    state: 'revoked certificates stay revoked, and no permission was changed',
    next: ['find the cause, then run the same command again:', runbookCommand('status')],
  })
}

/** Returns the clients. If their users cannot be updated, they keep their passwords, but still lose revoked certificates. */
export async function writeUsers(
  run: Run<'revoke-unlisted'>,
  plan: Plan,
  clients: ClientPlan[],
  maySwitch = false,
): Promise<ClientPlan[]> {
  const { cluster, checkRealRun, ensure } = run
  const member = requireMember(run, plan)
  const folders = foldersOf(cluster, clients)
  const agreed = clients.flatMap(({ folder, user }) => (user?.excess.length ? folder.user : []))
  const changing = clients.filter(
    one => one.endsPassword && !one.isImmediate && usesGateway(one.folder.access),
  )
  try {
    await stopIf(plan.unread)
    await checkRealRun(
      'Check that no host has the name of a user',
      await wouldGiveHostAUser(run, member, maySwitch, folders),
    )
    await updateUsers(run, member, folders, { isRestored: plan.isRestored, agreed })
    if (changing.length)
      await ensure('Create second users with the new passwords', [member], () =>
        foldersOf(cluster, changing).map(withSecondUser),
      )
    return clients
  } catch (error) {
    if (!clients.some(waitsForDelivery)) throw error
    failAtEnd(run, unlessInterrupted(error))
    return clients.map(keepingPassword)
  }
}
