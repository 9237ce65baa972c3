import { allProblems, type Problem, refused } from '../../../lib/errors/problem.ts'
import { except, type Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { brokenClients } from '../clients/local-clients.ts'
import { askPrograms } from '../clients/programs/index.ts'
import { dependentUnits } from '../cluster/dependent-units.ts'
import { harmfulSettings } from '../cluster/harmful-settings.ts'
import { inspect, inspectMembers } from '../cluster/state.ts'

type Stop = {
  /**
   * After a `restart`, the default, the member starts with its own settings. Nothing refuses a `repair`.
   * A `rollback` is a restart whose first stop may repair a client.
   */
  purpose?: 'restart' | 'rollback' | 'removal' | 'repair'
  /** Accepts a demotion of PostgreSQL. The default is --allow-downtime. */
  allowDowntime?: boolean
  /** False if the caller does not call `protectClients`. */
  pauses?: boolean
  /** The serving members that stop, if the inventory does not list them. `hosts` then has those that ssh reaches. */
  unlisted?: { name: string }[]
}

const asRefusal = async (found: Promise<Problem | undefined>) => {
  const problem = await found
  return (
    problem &&
    refused(problem.message, {
      ...problem.details,
      kind: problem.kind,
      state: 'this step has not stopped a member',
      next: [problem.details.next, 'Then run the same command again.'],
    })
  )
}

/**
 * What a stop of these members and load balancers would harm. Ask before the question, and again before each stop.
 * A member that does not serve gets only warnings, because its stop may be the cure.
 */
export async function harmOfStop(
  { cluster, options }: Pick<Run, 'cluster' | 'options'>,
  hosts: Host[],
  { purpose = 'restart', allowDowntime = options.allowDowntime, pauses, unlisted }: Stop = {},
): Promise<Problem[]> {
  if (purpose === 'repair') return allProblems(dependentUnits(hosts))
  const members = await inspectMembers(hosts.filter(({ role }) => role === 'member'))
  const up = members.filter(({ name, status }) =>
    unlisted ? unlisted.some(one => one.name === name) : status,
  )
  const state = await inspect(cluster)
  const isPlanned = purpose !== 'removal' && up.length === members.length
  return allProblems([
    // --allow-downtime does not lift this refusal, because the repair stops nothing.
    asRefusal(dependentUnits(up)),
    dependentUnits(except(members, up)),
    dependentUnits(hosts.filter(({ role }) => role !== 'member')),
    isPlanned && brokenClients(cluster, purpose === 'rollback' ? hosts.slice(0, 1) : hosts).map(asRefusal),
    isPlanned && up.map(harmfulSettings),
    (unlisted ?? up).length > 0 &&
      askPrograms(({ stopRisk }) =>
        stopRisk?.(state, { allowDowntime, stopping: unlisted ? undefined : up, pauses }),
      ),
  ])
}

/** The second check, inside the step of a restart. It can take a while, so the check of quorum must follow. @throws Problem exit 5 */
export async function recheckHarm(run: Run, hosts: Host[], stop?: Stop): Promise<void> {
  await recheck(run.cluster, () => harmOfStop(run, hosts, stop))
  run.cluster.facts.clear()
}
