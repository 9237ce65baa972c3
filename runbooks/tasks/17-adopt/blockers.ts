import { allProblems, type Problem, type Problems, refused, warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { demotionRisk } from '../../etcd/clients/patroni.ts'
import { conflictingSettings } from '../../etcd/cluster/conflicting-settings.ts'
import { allUnsafeDirectories } from '../../etcd/cluster/directories.ts'
import { quotaTooSmall } from '../../etcd/cluster/quota.ts'
import { type ClusterState, inspect, type Member } from '../../etcd/cluster/state.ts'
import { cannotListen } from '../../etcd/health/preflight/network.ts'
import { missingPackages } from '../../etcd/install/packages.ts'
import { differsFromInventory, notAdoptable } from './checks.ts'
import { otherFileSystem } from './data.ts'

/** Joins the failures into one refusal that has the advice for each. A step would show only the first advice. */
export const asOneRefusal = async (...checks: Problems[]): Promise<Problem[]> => {
  const problems = [...new Map((await allProblems(checks)).map(one => [one.message, one])).values()]
  const failures = problems.filter(({ level }) => level === 'fail')
  if (failures.length < 2) return problems
  const refusal = refused(failures.map(({ message }) => message).join('\n'), {
    output: failures.flatMap(({ details }) => details.output ?? []).join('\n') || undefined,
    next: failures.map(({ message, details: { because, next } }, at) => [
      `${at + 1}. ${message}${because ? `: ${because}` : ''}.`,
      next,
    ]),
  })
  return [...problems.filter(one => !failures.includes(one)), refusal]
}

const socketProblems = async (member: Member) =>
  (await allProblems(member.unmanaged && cannotListen(member))).map(({ message, details }) =>
    refused(`${member.name}: ${message}`, details),
  )

/** A dry run restarts no member, so it only warns of what needs --allow-downtime. */
const downtimeWarnings = async (state: ClusterState) => {
  const risk = await demotionRisk(state, false)
  return [
    state.members.length <= 2 &&
      warning('A cluster of one or two members does not serve during a restart', {
        next: 'to accept the interruption, add --allow-downtime',
      }),
    risk && warning(risk.message, risk.details),
  ]
}

/** Everything on any member that prevents the adoption, after the refusals of the guards. */
export const blockers = async ({ cluster, options }: Run, ofGuards: Problem[] = []): Promise<Problem[]> => {
  const state = await inspect(cluster)
  const { members } = state
  const hasUnmanaged = members.some(({ unmanaged }) => unmanaged)
  // On managed members, the other problems are effects of the first refusal.
  if (ofGuards[0] && !hasUnmanaged) return [ofGuards[0]]
  return asOneRefusal(
    ofGuards,
    members.map(notAdoptable),
    differsFromInventory(state),
    [socketProblems, allUnsafeDirectories, otherFileSystem].map(check => members.map(check)),
    conflictingSettings(members),
    quotaTooSmall(state),
    cluster.install.from === 'package' && missingPackages(members),
    hasUnmanaged && options.dryRun && !options.allowDowntime && downtimeWarnings(state),
  )
}
