import { scriptPosition } from '../../../lib/cli/argv.ts'
import { infoOption, type Options, parseOptions } from '../../../lib/cli/options.ts'
import { EXIT, type ExitCode } from '../../../lib/errors/exit-codes.ts'
import { failed, toProblem } from '../../../lib/errors/problem.ts'
import { shareScreen } from '../../../lib/output/screen.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import { selectClusters } from '../inventory/cluster.ts'
import { load } from '../inventory/load.ts'
import { forRun } from '../inventory/run-state.ts'
import { locateHelp } from './command-name.ts'
import { help, version } from './help.ts'
import { refuseOptionsOfNpm } from './npm-options.ts'
import { prepare, runOnCluster } from './run-cluster.ts'
import { runOnClusters } from './run-clusters.ts'
import { optionsBeforeScript, printEarly } from './usage-error.ts'

/** A runbook that needs no inventory and no host, and so has no guards and no steps. */
export type LocalRunbook = Runbook & {
  runLocally: (options: Options<string>, words: string[]) => Promise<ExitCode>
}

/** The operator's own script can print, and can fail outside of its steps. */
const shareProcess = (runbook: Runbook, words: string[], options: Options) => {
  shareScreen([process.stdout, process.stderr])
  // Standard output has only events, also after `echo`.
  if (options.json) Object.assign(console, new console.Console(process.stderr))
  // A missing `await` ends here, and so does a failed `$.sync`.
  process.on('unhandledRejection', error => {
    const { message, details } = toProblem(error, runbook)
    const mayChange = !runbook.readOnly && !options.dryRun
    const state = `the run stopped immediately${mayChange ? ', so a change may be half done' : ''}`
    const next = 'await each command and each step'
    process.exit(printEarly(failed(message, { ...details, state, next }), words, options))
  })
}

/** Runs a runbook with the command-line arguments after its name. Returns the exit code. */
export const main = async (runbook: Runbook | LocalRunbook, later: string[]): Promise<ExitCode> => {
  // `… | head` closes the pipe. That must not end a rolling restart.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
  // An unexpected error must name its line in the runbook.
  Error.stackTraceLimit = 50
  const [all, at] = [process.argv.slice(2), scriptPosition()]
  if (at > 0 && !runbook.wraps) return printEarly(optionsBeforeScript(all, at), all)
  const [words, passedOn] = runbook.wraps ? [all.slice(0, at), later] : [later, []]
  const info = runbook.wraps && !passedOn.length ? 'help' : infoOption(words)
  if (info) {
    console.log(info === 'help' ? locateHelp(help(runbook)) : version())
    return EXIT.done
  }
  let options: Options<string> | undefined
  try {
    options = parseOptions(words, runbook, passedOn)
    refuseOptionsOfNpm(runbook, options)
    if ('runLocally' in runbook) return await runbook.runLocally(options, words)
    if (runbook.ownFile) shareProcess(runbook, words, options)
    const chosen = runbook.clusters?.(options) ?? selectClusters(load(options.hosts), options.cluster)
    const clusters = chosen.map(forRun)
    const run = { runbook, options, words, login: {}, records: 50 + clusters.length }
    const [cluster, another] = clusters
    if (!cluster || another) return await runOnClusters(run, clusters)
    await prepare(runbook, cluster, options)
    return (await runOnCluster(run, cluster)).exit
  } catch (error) {
    return printEarly(toProblem(error, runbook), words, options)
  }
}
