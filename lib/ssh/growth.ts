import type { Emit } from '../output/events.ts'
import { progressMeter } from '../output/meter.ts'
import { commandLine } from '../util/quote.ts'
import type { Session } from './session.ts'

/** Files that each grow to about `total` bytes while a script runs. `files` has a shell pattern for each bar's label. */
export type Growth = { total: number | undefined; files: Record<string, string> }

/** Bytes. Smaller files are not watched. */
const SMALLEST = 10e6
/** Bytes. A new member creates an empty database long before its data arrives. */
const EMPTY = 1e6
/** A file can stay a little below its total. For example, a restored database lacks the snapshot's checksum. */
const COMPLETE = 0.99
/** A line of growth.sh. */
const SIZES = /@sizes ([\d ]+)\n?/g

/** Like `progressMeter`, for the size of a file. The size is 0 before the file exists, and again after its rename. */
const fileMeter = (emit: Emit, host: string, what: string, total: number) => {
  let update = progressMeter(emit, host, what, total)
  let hasAppeared = false
  return (size: number) => {
    hasAppeared ||= size > EMPTY
    if (hasAppeared) update(size === 0 || size > COMPLETE * total ? total : size)
    // The wait for the file must not lower the rate.
    else update = progressMeter(emit, host, what, total)
  }
}

/** Returns a `run` that also emits `progress` events. etcd's tools print no progress, so the host reports file sizes. */
export const withProgress = (
  { name, run }: Pick<Session, 'name' | 'run'>,
  emit: Emit,
  growth?: Growth,
): Session['run'] => {
  if (!growth?.total || growth.total < SMALLEST) return run
  const { total, files } = growth
  return async script => {
    const meters = Object.keys(files).map(what => fileMeter(emit, name, what, total))
    const result = await run({
      ...script,
      // In a subshell, the traps of the script do not replace the traps of the watcher.
      text: `watch_sizes ${commandLine(Object.values(files))}\n(\n${script.text}\n)`,
      onOutput: lines => {
        for (const [, sizes] of lines.matchAll(SIZES))
          for (const [at, size] of sizes!.split(' ').entries()) meters[at]?.(Number(size))
        script.onOutput?.(lines.replace(SIZES, ''))
      },
    })
    // Fills the bars of the files that have appeared.
    if (result.code === 0) for (const update of meters) update(0)
    return { ...result, stdout: result.stdout.replace(SIZES, '') }
  }
}
