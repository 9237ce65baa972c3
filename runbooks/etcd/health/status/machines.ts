import { allProblems, runbookCommand } from '../../../../lib/errors/problem.ts'
import { type Host, onAll, reachable } from '../../../../lib/steps/host.ts'
import { closedDirectory } from '../../cluster/directories.ts'
import { unmountedBackups, unmountedData, unmountedDisks } from '../../cluster/mounts.ts'
import { type ClusterState, isMember } from '../../cluster/state.ts'
import { hostsOf } from '../../inventory/cluster.ts'
import { fail, warn } from '../finding.ts'
import { clockSkew } from '../preflight/clock.ts'
import { brokenCoreutils } from '../preflight/coreutils.ts'
import { diskProblems } from '../preflight/disks.ts'
import { merged } from '../preflight/findings.ts'
import type { Finding } from './table.ts'

const problemsOn = async (host: Host) => {
  const closed =
    isMember(host) && host.hasManagedUnit && closedDirectory(host, { runbook: runbookCommand('03-datadir') })
  const problems = await allProblems([clockSkew(host), diskProblems(host), closed])
  return problems.flatMap(problem => (problem.level === 'info' ? [] : { host: host.name, problem }))
}

const mountFindings = async (state: ClusterState): Promise<Finding[]> => {
  const hosts = reachable(hostsOf(state))
  const [data, others, backups] = await Promise.all([
    unmountedData(state.members),
    unmountedDisks(hosts),
    onAll(hosts, async host => isMember(host) && unmountedBackups([host])),
  ])
  const warnings = hosts.flatMap(({ name }, at) => {
    const problem = others[at] ?? backups[at]
    if (!problem) return []
    const next = [problem.details.next, !others[at] && ['Then run:', runbookCommand('08-backup')]]
    return { ...warn('mount', `${problem.message}: ${problem.details.because}`, next), host: name }
  })
  return data ? [fail('mount', data.message, data.details.next), ...warnings] : warnings
}

const toolFindings = async (host: Host): Promise<Finding[]> =>
  (await allProblems(brokenCoreutils(host))).map(({ message, details }) => ({
    ...warn('coreutils', `${message}: ${details.because}`, details.next),
    host: host.name,
  }))

/** What preflight knows about clocks, disks and tools. Most disk problems are urgent only on a member that is down. */
export const machineFindings = async (state: ClusterState): Promise<Finding[]> => {
  const hosts = reachable(hostsOf(state))
  const down = hosts.filter(host => isMember(host) && !host.status).map(({ name }) => name)
  const [problems, mounts, tools] = await Promise.all([
    onAll(hosts, problemsOn),
    mountFindings(state),
    onAll(hosts, toolFindings),
  ])
  const findings = merged(problems.flat()).map(({ sentence, next, equal }) => {
    const { kind } = equal[0]!.problem
    if (kind === 'local-clock') return warn(kind, sentence, next)
    const onOneHost = equal[1] ? {} : { host: equal[0]!.host }
    if (kind === 'inodes') return { ...fail(kind, sentence, next), ...onOneHost }
    const isUrgent = equal.some(
      ({ host, problem }) =>
        problem.level === 'fail' && (kind === 'clock' || kind === 'closed' || down.includes(host)),
    )
    const finding = (isUrgent ? fail : warn)(kind === 'clock' ? kind : 'mount', sentence, next)
    return { ...finding, ...onOneHost }
  })
  return [...mounts, ...tools.flat(), ...findings]
}
