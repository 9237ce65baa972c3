import { notice, warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { describeFolders, hasNodes, usesGateway } from '../../etcd/clients/access.ts'
import { describeNodes, recordNodes } from '../../etcd/clients/nodes/record.ts'
import { type Change, recordChange, revokes } from '../../etcd/clients/plan/change.ts'
import type { ClientPlan, Plan } from '../../etcd/clients/plan/plan.ts'
import { describeCause, namesOf, orForget } from '../../etcd/clients/plan/refusals.ts'
import { mayAskName } from '../../etcd/clients/plan/wishes.ts'
import { describeUsers } from '../../etcd/clients/users.ts'
import { confirmLosses } from './losses.ts'
import { type NamingRun, resumeWithoutNames } from './named-clients.ts'

// States the cost of the plan, asks, and then records the changes. Any later run finishes what is recorded.

const foldersOf = (clients: ClientPlan[]) => clients.map(({ folder }) => folder)
const describe = (clients: ClientPlan[]) => describeFolders(foldersOf(clients))
const sentences = (...all: (string | false | 0)[]) => all.filter(Boolean).join(' ')

const lockouts = (clients: ClientPlan[]) =>
  clients.flatMap(({ folder, lockouts }) =>
    lockouts.length
      ? `This locks out ${namesOf(lockouts)}, which cannot take the new credentials of ${folder.user}.`
      : [],
  )

const interruptions = (clients: ClientPlan[]) =>
  clients.flatMap(({ folder, interrupted }) =>
    interrupted.length
      ? `${folder.user} on ${listed(interrupted)} is locked out until this run has delivered the new files.`
      : [],
  )

const effects = (clients: ClientPlan[]) => {
  const delivered = clients.filter(({ folder, isImmediate }) => hasNodes(folder) && !isImmediate)
  const byHand = clients.filter(({ folder, starts }) => !hasNodes(folder) && starts === 'revoke')
  return sentences(
    delivered.length &&
      `The nodes of ${describe(delivered)} get the new files first, and their clients can restart.`,
    ...interruptions(clients),
    ...lockouts(clients),
    byHand.length && `etcd locks out ${describe(byHand)} until you hand out the new files.`,
    'All clients reconnect.',
  )
}

/** A dry run shows no question, so it prints the cost. */
async function withCost(run: Run, ask: Run['agree'], cost: string, question: string) {
  await run.report(run.options.dryRun && notice(cost))
  await ask(`${cost} ${question}`)
}

/** An old inventory looks like these changes. A plan for a run that cannot ask for the name has none of them. */
async function askByName(run: Run, clients: ClientPlan[]) {
  const ask = (cost: string, question: string) => withCost(run, run.agreeByName, cost, question)

  const returning = clients.flatMap(({ folder, wasRemoved, returning }) =>
    wasRemoved ? folder.user : returning.length && mayAskName(run) ? describeNodes(returning) : [],
  )
  if (returning.length)
    await ask(`An earlier run has ended the access of ${listed(returning)}.`, 'Give it back?')

  const forgotten = clients.flatMap(({ folder, dropped }) => (folder.access.nodes ? [] : dropped))
  if (forgotten.length)
    await ask(
      `Without the key nodes, no run delivers to ${describeNodes(forgotten)}, and their files keep working. To end their access instead, write nodes: [].`,
      'Forget these nodes?',
    )

  const shrinking = clients.filter(({ folder, dropped }) => folder.access.nodes && dropped.length)
  const removed = shrinking.flatMap(({ dropped }) => dropped)
  const unreached = removed.filter(({ isUnreached }) => isUnreached)
  await run.report(
    unreached.length > 0 &&
      notice(`${describeNodes(unreached)} counts as a holder of credentials`, { next: orForget(unreached) }),
  )
  if (removed.length)
    await ask(
      `The certificates and the password that ${describeNodes(removed)} has stop working permanently. ${effects(shrinking)}`,
      'Revoke them?',
    )

  const forced = clients.filter(one => one.endsPassword && !one.isRevocation && one.lockouts.length)
  if (forced.length) await ask(sentences(...lockouts(forced)), 'End the old password anyway?')
}

const lostPassword = ({ folder, starts, isImmediate }: ClientPlan) => {
  if (!isImmediate) return 'any current password, once its nodes have their new login'
  return starts && !hasNodes(folder)
    ? `its password. It is locked out until you hand out the new one`
    : 'its current password'
}

async function askAboutRights(run: Run, clients: ClientPlan[]) {
  const losses = clients.flatMap(one => {
    const isNewLoss = one.endsPassword && !revokes(one.starts) && (one.starts || !one.change)
    const lost = [...(one.user?.excess ?? []), ...(isNewLoss ? [lostPassword(one)] : [])]
    return lost.length ? { user: one.folder.user, what: lost.join('; ') } : []
  })
  await confirmLosses(run, losses, [], interruptions(clients.filter(({ isRevocation }) => !isRevocation)))

  const gaining = clients.filter(({ user }) => user?.missing.length && !user.isUnset)
  await run.report(
    gaining.map(({ folder, user }) => warning(`${folder.user} gets ${user!.missing.join('; ')}`)),
  )
  if (gaining.length)
    await run.agree(`Give this access to ${describeUsers(gaining.map(({ folder }) => folder.user))}?`)
}

export async function ask(run: Run, { clients: all }: Plan): Promise<void> {
  const clients = all.filter(({ isSkipped }) => !isSkipped)
  // --yes and --confirm-cluster show no question, and a recorded revocation needs none.
  await run.report(
    clients.map(({ folder, lockouts }) =>
      lockouts.map(({ name, cause }) =>
        warning(`The run will lock out ${name} (${folder.user})`, { because: describeCause(cause) }),
      ),
    ),
    interruptions(clients).map(text => warning(text)),
  )
  await askByName(run, clients)

  const revoked = clients.filter(({ starts }) => starts === 'revoke')
  const hasPassword = revoked.some(({ folder }) => usesGateway(folder.access))
  if (revoked.length)
    await withCost(
      run,
      run.agree,
      `All certificates ${hasPassword ? 'and passwords ' : ''}of ${describe(revoked)} stop working permanently. ${effects(revoked)}`,
      'Revoke them?',
    )
  await askAboutRights(run, clients)
}

const TITLES: Record<Change, (clients: ClientPlan[]) => string> = {
  revoke: clients => `Revoke the credentials of ${describe(clients)}`,
  'remove-node': clients => `Revoke the credentials of ${describeNodes(clients.flatMap(one => one.dropped))}`,
  'new-password': clients => `Create a new password for ${describe(clients)}`,
}

/** Writes the changes that the operator has agreed to into the PKI directory. */
export async function record(run: NamingRun, { clients: all }: Plan): Promise<void> {
  const { cluster, changeStore } = run
  const clients = all.filter(({ isSkipped }) => !isSkipped)
  cluster.runState.mayReturn = new Set(clients.map(({ folder }) => folder.user))

  const changes = Map.groupBy(clients, ({ starts, endsPassword, hasPassword }) =>
    !starts && endsPassword && !hasPassword ? 'new-password' : starts,
  )
  resumeWithoutNames(run, foldersOf(clients.filter(({ isResumed }) => isResumed)))
  for (const [change, changed] of changes) {
    if (!change) continue
    await changeStore(TITLES[change](changed), () => recordChange(cluster, foldersOf(changed), change))
    resumeWithoutNames(run, foldersOf(changed))
  }

  const returning = mayAskName(run) ? clients.flatMap(one => one.returning) : []
  const { removed = [], forgotten = [] } = Object.groupBy(
    clients.flatMap(({ dropped }) => dropped),
    ({ user }) => (cluster.access![user]!.nodes ? 'removed' : 'forgotten'),
  )
  const entries = [
    ...returning.map(({ user, address }) => ({ user, address })),
    ...removed.map(({ user, address }) => ({ user, address, isRetired: true })),
  ]
  if (entries.length || forgotten.length) await recordNodes(run, entries, forgotten)
}
