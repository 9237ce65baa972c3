import type { Options } from '../../../lib/cli/options.ts'
import { allProblems, type Problem, stopIf } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { hasQuorum } from '../cluster/quorum.ts'
import { type ClusterState, inspect, membersOf } from '../cluster/state.ts'
import { type EtcdctlCause, etcdctlFaults } from '../health/etcdctl-faults.ts'
import { GUARD_NAMES, GUARDS, type Guarded, type GuardName } from './guards.ts'

/** A state of the cluster. `text` describes it, and names it in the tests. */
export type Condition = {
  text: string
  holds: (state: ClusterState, run: Run<string>) => boolean | Promise<boolean>
}

/** Guards that a runbook leaves out, because it repairs their states or must work in an emergency. */
export type Exception<Own extends string = string> = {
  guards: GuardName[] | 'all'
  /** Only with one of these options, such as `now` or `snapshot list`. */
  options?: (Own | `${Own} ${string}`)[]
  /** Only in this state. */
  when?: Condition
  /** Why the exception is safe. It allows only what this sentence says. */
  reason: string
}

export const WITHOUT_QUORUM: Condition = {
  text: 'without quorum',
  holds: async state => !(await hasQuorum(state)),
}

export const ONLY_READS = { guards: 'all', reason: 'It only reads the hosts.' } satisfies Exception

/** For the runbooks that the advice for a restore can name first. */
export const MAY_PREPARE_A_RESTORE = {
  guards: ['split-cluster', 'pending-upgrade', 'old-pki'],
  when: WITHOUT_QUORUM,
  reason: 'It prepares machines for a restore.',
} satisfies Exception

/** For a runbook that repairs these causes. `text` names them, and follows “if etcdctl fails because of”. */
export const repairsEtcdctl = (text: string, ...causes: EtcdctlCause[]) =>
  ({
    guards: ['refused-etcdctl'],
    when: {
      text: `if etcdctl fails because of ${text}`,
      holds: async (state, run) => {
        const [first] = await etcdctlFaults(membersOf(state, run.members))
        return first !== undefined && causes.includes(first.cause)
      },
    },
    reason: 'It repairs that cause.',
  }) satisfies Exception

/** The runbook that another guard advises also needs etcdctl. So the repair of etcdctl leaves out that guard too. */
export const beforeOtherRepairs = (
  exception: Exception<never>,
  ...guards: GuardName[]
): Exception<never> => ({
  ...exception,
  guards: ['refused-etcdctl', 'unfinished-run', 'unfinished-move', ...guards],
  reason: 'It repairs that cause, and the other repairs need etcdctl.',
})

const namesGuard = ({ guards }: Exception, guard: GuardName): boolean =>
  guards === 'all' || guards.includes(guard)

const isGiven = ({ options }: Run, option: string): boolean => {
  const { own } = options as Options<string>
  const [name = '', value] = option.split(' ')
  return value ? own.get(name) === value : own.has(name)
}

/** The first refusal that no exception covers, or else the warnings. All guards share their round trips. */
export const checkGuards = async (
  run: Run,
  runbook: Guarded & { exceptions?: Exception[] } = {},
  guards = GUARD_NAMES,
): Promise<Problem[]> => {
  const exceptions = (runbook.exceptions ?? []).filter(
    ({ options }) => options?.some(option => isGiven(run, option)) ?? true,
  )

  const problemsOf = async (guard: GuardName) => {
    const own = exceptions.filter(exception => namesGuard(exception, guard))
    if (own.some(({ when }) => !when)) return []
    const problems = await allProblems(GUARDS[guard].check(run, runbook))
    // A condition can need another round trip, so it is read only for a problem.
    for (const { when } of problems.length ? own : [])
      if (await when!.holds(await inspect(run.cluster), run as Run<string>)) return []
    return problems
  }

  const problems = await allProblems(guards.map(problemsOf))
  const refusals = problems.filter(({ level }) => level === 'fail')
  if (!refusals[0]) return problems
  return runbook.listsRefusals?.(run, refusals) ?? [refusals[0]]
}

/**
 * Ends the exceptions for these guards, before a step that their reasons do not cover. Only `remaining` still apply.
 * An included runbook keeps the exceptions of the runbook that the operator started. @throws Problem exit 5
 */
export const requireGuards = async (
  run: Run,
  guards: GuardName[],
  remaining: Exception[] = [],
): Promise<void> => {
  if (!run.isIncluded) await stopIf(checkGuards(run, { exceptions: remaining }, guards))
}
