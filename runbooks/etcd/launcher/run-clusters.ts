import { interrupts } from '../../../lib/cli/interrupts.ts'
import { prompter } from '../../../lib/cli/prompts.ts'
import { EXIT, type ExitCode, worst } from '../../../lib/errors/exit-codes.ts'
import { type Problem, toProblem } from '../../../lib/errors/problem.ts'
import { emitter, jsonLines } from '../../../lib/output/events.ts'
import { countChanges } from '../../../lib/steps/progress.ts'
import { limiter } from '../../../lib/util/functions.ts'
import { limitHosts } from '../inventory/cluster.ts'
import type { RunSpec } from '../inventory/run-state.ts'
import { sharedTerminal } from './clusters-table.ts'
import { type Invocation, NO_COUNTS, prepare, runOnCluster } from './run-cluster.ts'

/** Each host of a running cluster costs one ssh process on this machine. */
const PARALLEL_CLUSTERS = 10

/** Runs a runbook on several clusters in parallel. A failure in one cluster does not stop the other clusters. */
export const runOnClusters = async (run: Invocation, clusters: RunSpec[]): Promise<ExitCode> => {
  const { runbook, options } = run
  const started = performance.now()
  // These throw if an option is wrong for any cluster.
  for (const cluster of clusters) {
    prompter(options, cluster.name)
    limitHosts(cluster, options.limit)
  }
  const problems = new Map<RunSpec, Problem>()
  for (const cluster of clusters)
    await prepare(runbook, cluster, options).catch(error => problems.set(cluster, toProblem(error, runbook)))
  const [first] = problems.values()
  if (first && problems.size === clusters.length) throw first

  const screen = sharedTerminal(
    options.json ? { write: () => {} } : process.stdout,
    clusters.length,
    options.quiet,
  )
  const stopping = interrupts(screen.say)
  stopping.busy('the running clusters', 300)
  const turn = limiter(PARALLEL_CLUSTERS)
  const runNext = async (cluster: RunSpec) => {
    const shared = screen.one(cluster.name)
    if (stopping.isAsked())
      return { ...NO_COUNTS, row: { ...shared.row(EXIT.interrupted), news: ['not started'] } }
    const outcome = await runOnCluster({ ...run, shared, problem: problems.get(cluster) }, cluster)
    return { ...outcome, row: shared.row(outcome.exit) }
  }
  const all = await Promise.all(clusters.map(cluster => turn(() => runNext(cluster))))
  stopping.dispose()

  const exit = worst(all.map(({ row }) => row.exit))
  const sum = (of: keyof typeof NO_COUNTS) => all.reduce((total, one) => total + one[of], 0)
  const [changed, failed, ok, hosts] = [sum('changed'), sum('failed'), sum('ok'), sum('hosts')]
  const ms = Math.round(performance.now() - started)
  const emit = emitter([options.json ? jsonLines(process.stdout) : screen.sink])
  emit({ event: 'clusters', exit, ms, clusters: all.map(({ row }) => row) })
  emit({ event: 'end', exit, ...countChanges(changed, options.dryRun), failed, ok, hosts, ms })
  return exit
}
