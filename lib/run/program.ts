import { type Cluster, selectClusters } from '../inventory/cluster.ts'
import { load } from '../inventory/load.ts'
import { emitter, jsonLines } from '../show/events.ts'
import { EXIT, type ExitCode, unforeseen } from '../show/problem.ts'
import { terminal } from '../show/terminal.ts'
import { prepare, runOne } from './one-cluster.ts'
import { help, type Options, parseOptions } from './options.ts'
import { type Runbook, stepsOf, unasked } from './runbook.ts'
import { runAll } from './several-clusters.ts'

/** The whole command line of a runbook, from the words behind its name to the exit code. */
export const runCommandLine = async (book: Runbook, words: string[]): Promise<ExitCode> => {
  // `… | head` closes the pipe; a roll must not die of it half-way.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
  let options: Options | undefined
  try {
    options = parseOptions(words, book)
    if (options.help) {
      process.stdout.write(help(book, process.stdout.columns))
      return EXIT.done
    }
    const clusters = book.clusters?.(options) ?? selectClusters(load(options.hosts), options.cluster)
    if (options.list) return list(book, clusters, options)
    const run = { book, options, words, login: {}, records: 50 + clusters.length }
    const [cluster, another] = clusters
    if (!cluster || another) return await runAll(run, clusters)
    await prepare(book, cluster, options)
    return (await runOne(run, cluster)).exit
  } catch (error) {
    // Nothing has been contacted yet: the sentence is all there is.
    const { exit, message, details } = unforeseen(error)
    const shown = words.includes('--json') ? jsonLines(process.stdout) : terminal({ stream: process.stderr })
    const emit = emitter([shown], options)
    emit({ event: 'error', exit, message, details: { state: 'no host was contacted', ...details } })
    emit({ event: 'end', exit, changed: 0, failed: 1, hosts: 0, ms: 0, ok: 0 })
    return exit
  }
}

/** `--list`: the numbered sentences, without contacting anything; so it is also how an inventory is checked. */
const list = (book: Runbook, clusters: Cluster[], options: Options): ExitCode => {
  const emit = emitter([terminal({ stream: process.stderr })])
  for (const message of new Set(clusters.flatMap(({ warnings }) => warnings)))
    emit({ event: 'warning', message })
  for (const { book: own, step, n } of stepsOf(book, unasked(clusters[0]!, options))) {
    if (n === 1) process.stdout.write(`${own.number} ${own.title}\n`.trimStart())
    process.stdout.write(`  ${String(n).padStart(2)}  ${step.title}\n`)
  }
  return EXIT.done
}
