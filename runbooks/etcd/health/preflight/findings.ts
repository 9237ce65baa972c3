import { type Advice, adviceLines, distinct } from '../../../../lib/errors/advice.ts'
import { allProblems, notice, type Problem, refused, warning } from '../../../../lib/errors/problem.ts'
import { type Host, onAll } from '../../../../lib/steps/host.ts'
import { listed } from '../../../../lib/util/text.ts'
import { dataAndWalPaths, unsafeBackupDirectory } from '../../cluster/directories.ts'
import { isMember } from '../../cluster/state.ts'
import { clockSkew } from './clock.ts'
import { diskProblems, fsyncProblem } from './disks.ts'
import { existingEtcdProblems } from './existing-etcd.ts'
import { downloadProblem, networkProblems } from './network.ts'
import { missingTools, systemProblems } from './operating-system.ts'
import { oldPackages } from './packages.ts'
import { serviceProblems } from './services.ts'
import { sudoLogProblem } from './sudo-log.ts'

/** A problem and the name of its host. The message leaves out that name, so equal findings can be merged. */
export type HostProblem = { host: string; problem: Problem }

/** Runs all checks. Members must come from `inspect`. Each check starts its reads together, so they share a round trip. */
export const findingsOn = async (hosts: Host[], { dryRun = false } = {}): Promise<HostProblem[]> => {
  const findings = await onAll(hosts, async host => {
    const problems = await allProblems([
      systemProblems(host),
      oldPackages(host),
      serviceProblems(host),
      clockSkew(host),
      sudoLogProblem(host),
      networkProblems(host),
      diskProblems(host),
      isMember(host) && !dryRun && dataAndWalPaths(host).map(path => fsyncProblem(host, path)),
      isMember(host) && [unsafeBackupDirectory(host), existingEtcdProblems(host), downloadProblem(host)],
    ])
    return problems.map(problem => ({ host: host.name, problem }))
  })
  return findings.flat()
}

const hostsIn = (findings: HostProblem[]) => listed([...new Set(findings.map(({ host }) => host))])

/** One sentence and one piece of advice for each finding, with all hosts that have it. */
export const merged = (
  findings: HostProblem[],
): { sentence: string; next: Advice; equal: HostProblem[] }[] => {
  const textOf = ({ problem }: HostProblem) =>
    [problem.message, problem.details.because].filter(Boolean).join(': ')
  return [...new Set(findings.map(textOf))].map(text => {
    const equal = findings.filter(finding => textOf(finding) === text)
    // A sentence stands once, and its command once for each host.
    const all = equal.map(({ problem }) => adviceLines(problem.details.next))
    const next = all.flat().flatMap((_, at) => distinct(all.flatMap(lines => lines[at] ?? [])))
    const isLocal = equal[0]!.problem.kind === 'local-clock'
    return { sentence: isLocal ? text : `${hostsIn(equal)}: ${text}`, next, equal }
  })
}

/** The merged warnings. */
export const warnings = (findings: HostProblem[]): Problem[] =>
  merged(findings.filter(({ problem }) => problem.level === 'warn')).map(({ sentence, next }) =>
    warning(sentence, { next }),
  )

/** The merged notices. */
export const notices = (findings: HostProblem[]): Problem[] =>
  merged(findings.filter(({ problem }) => problem.level === 'info')).map(({ sentence, next }) =>
    notice(sentence, { next }),
  )

/** Without a tool, the first read that needs it fails. This refusal names all missing tools, and their packages. */
export const refusalForMissingTools = async (hosts: Host[]): Promise<Problem | undefined> => {
  const found = await onAll(hosts, async host => ({ host: host.name, problem: await missingTools(host) }))
  return refusal(found.flatMap(({ host, problem }) => (problem ? { host, problem } : [])))
}

/** One error (exit 5) with all failures, so the operator can fix them together. */
export const refusal = (findings: HostProblem[]): Problem | undefined => {
  const failures = findings.filter(({ problem }) => problem.level === 'fail')
  const problems = merged(failures)
  if (!problems.length) return
  const hosts = hostsIn(failures)
  return refused(
    problems.length === 1 ? `${hosts} can't be used yet` : `Found ${problems.length} problems on ${hosts}`,
    {
      because: problems.map(({ sentence }) => sentence).join('\n'),
      next: distinct(problems.map(({ next }) => next)),
    },
  )
}
