import {
  failed,
  NO_CHANGE,
  PERMANENT,
  Problem,
  refused,
  runbookCommand,
  stopIf,
  warning,
} from '../../../lib/errors/problem.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { describeFolders } from '../../etcd/clients/access.ts'
import { ofAllNodes, undelivered } from '../../etcd/clients/nodes/deliver.ts'
import type { ClientPlan, Plan } from '../../etcd/clients/plan/plan.ts'
import { wishesOf } from '../../etcd/clients/plan/wishes.ts'
import type { NamingRun } from './named-clients.ts'

// One client's obstacle delays no other client. So the run goes on, and fails at its end.

declare module '../../etcd/inventory/run-state.ts' {
  interface RunState {
    /** What 13-client-access has left undone. */
    leftUndone?: Problem[]
    /** The names of the nodes that this run has locked out, by client. */
    lockedOut?: Map<string, string[]>
  }
}

const asOne = (problems: Problem[], unchanged = NO_CHANGE) => {
  const states = problems.flatMap(({ details: { state } }) =>
    state === NO_CHANGE ? unchanged : (state ?? []),
  )
  return ofAllNodes(problems, [...new Set(states)].join('; ') || undefined)
}

const asWarning = ({ message, details }: Problem) => warning(message, { ...details, state: undefined })

/** A dry run ends as the real run would. In all.ts, an earlier step that it has only shown can remove the cause. */
const asFinal = ({ options, traits }: Run, problem: Problem) =>
  options.dryRun && !traits.appliesInventory
    ? new Problem(problem.exit, problem.message, { ...problem.details, state: undefined, kind: PERMANENT })
    : problem

async function failIfUndone(run: Run) {
  const { cluster, report } = run
  const problem = asOne(cluster.runState.leftUndone?.splice(0) ?? [], 'the other clients are done')
  if (!problem) return
  const ofNodes = undelivered(cluster)
  await report(ofNodes && !problem.details.because?.includes(ofNodes.message) && asWarning(ofNodes))
  throw asFinal(run, problem)
}

/** Another error must not hide them. */
const warnOfUndone = ({ cluster, report }: Run) => report(cluster.runState.leftUndone?.map(asWarning))

export function failAtEnd(run: Run, ...problems: Problem[]): void {
  const { runState } = run.cluster
  runState.leftUndone = [...(runState.leftUndone ?? []), ...problems]
  atVeryEnd(run, failIfUndone)
  run.finally(warnOfUndone)
}

/** Stops now if the plan refuses all that the options ask for, or if the cluster can change no client. */
export async function refuseWhatCannotBeDone(run: NamingRun, { clients }: Plan): Promise<void> {
  const { revoke, newPassword } = wishesOf(run)
  const wished = new Set([...revoke, ...newPassword])
  const named = clients.filter(({ folder }) => wished.has(folder.user))
  const refusals = named.flatMap(one => one.refusals)
  const blocked = clients.filter(one => named.includes(one) || (one.obstacles.issue && one.refusals.length))
  const hasWork =
    named.length < wished.size || clients.some(one => one.starts || one.endsCertificates || one.endsPassword)
  if (!hasWork && !run.hasChanged() && blocked.every(one => one.refusals.length))
    await stopIf(asOne(blocked.flatMap(one => one.refusals)))

  const resumed = named.filter(({ isResumed }) => isResumed)
  await run.report(
    refusals.map(({ message }) => warning(message)),
    resumed.length > 0 && warning(onlyFinishes(resumed)),
  )
  failAtEnd(run, ...clients.flatMap(one => one.refusals))
}

const onlyFinishes = (clients: ClientPlan[]) =>
  `An earlier change of ${describeFolders(clients.map(({ folder }) => folder))} was not finished, so this run only finishes it`

/** These clients have got no newer credentials than those of an earlier run, which may be the ones that have leaked. */
export function failIfOnlyResumed(run: NamingRun, clients: ClientPlan[]): void {
  const { cluster, resumeWith } = run
  const resumed = clients.filter(({ isResumed }) => isResumed)
  if (!resumed.length) return
  const { revoke } = wishesOf(run)
  const again = Object.entries(
    Object.groupBy(resumed, ({ folder }) => (revoke.includes(folder.user) ? '--revoke' : '--new-password')),
  ).map(([option, named]) => [option, named.map(({ folder }) => folder.user).join()])
  const problem = refused(onlyFinishes(resumed), {
    state: 'the credentials from before that change have ended. Those that it has issued are valid',
    next: [
      'if you only meant to resume, you are done. To end these credentials too:',
      runbookCommand('13-client-access', again),
    ],
  })
  atVeryEnd(run, () => {
    if (cluster.runState.lockedOut?.size) return
    resumeWith([])
    throw asFinal(run, problem)
  })
}

/** Makes the nodes that etcd refuses the first line of any error, and fails the run while there are any. */
export function setLockedOut(run: NamingRun, { folder }: ClientPlan, names: string[]): void {
  const { cluster, options, setDamage } = run
  if (options.dryRun) return
  cluster.runState.lockedOut ??= new Map()
  const { lockedOut } = cluster.runState
  if (names.length) lockedOut.set(folder.user, names)
  else lockedOut.delete(folder.user)

  const all = [...lockedOut].flatMap(([user, names]) => names.map(name => `${name} (${user})`))
  const { revoke, newPassword } = wishesOf(run)
  const damage = failed(
    `${listed(all)} ${all[1] ? 'are' : 'is'} locked out, until a run delivers the new files`,
    {
      state: 'the old credentials have ended',
      // A run with these options names its own command.
      next: !revoke.length &&
        !newPassword.length && ['To deliver the new files:', runbookCommand('13-client-access')],
    },
  )
  setDamage(all.length ? damage : undefined)
}
