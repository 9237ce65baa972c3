import type { Options } from '../../../lib/cli/options.ts'
import type { ExitCode } from '../../../lib/errors/exit-codes.ts'
import { type Problem, usage } from '../../../lib/errors/problem.ts'
import { emitter, jsonLines } from '../../../lib/output/events.ts'
import { terminal } from '../../../lib/output/terminal.ts'
import { command } from '../../../lib/util/quote.ts'
import { launcher, locatePages } from './command-name.ts'

/** `words` are all arguments of zx, and `at` is the position of the script. By default, all words before it are `moved`. */
export const optionsBeforeScript = (words: string[], at: number, moved?: number[]): Problem => {
  const zx = launcher('status').slice(0, -1)
  const { kept = [], options = [] } = Object.groupBy(words.slice(0, at), (word, index) =>
    word === '--' ? 'dropped' : (moved?.includes(index) ?? true) ? 'options' : 'kept',
  )
  return usage('Options must come after the script', {
    because: 'earlier options go to zx, and do not reach the script',
    next: command`${[...zx, ...kept, words[at]!, ...options, ...words.slice(at + 1)]}`,
  })
}

/** Prints a problem that was found before any host was contacted. Returns its exit code. */
export const printEarly = (
  { exit, message, details }: Problem,
  words: string[],
  options?: Options,
): ExitCode => {
  const shown = words.includes('--json') ? jsonLines(process.stdout) : terminal({ stream: process.stderr })
  const emit = emitter([shown], { ...options, launcher, locatePages })
  emit({ event: 'error', exit, message, details: { state: 'no host was contacted', ...details } })
  emit({ event: 'end', exit, changed: 0, failed: 1, hosts: 0, ms: 0, ok: 0 })
  return exit
}
