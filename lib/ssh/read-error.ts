import { failed, type Problem } from '../errors/problem.ts'
import { quote } from '../util/quote.ts'
import { linesOf } from '../util/text.ts'
import { onHost } from './arguments.ts'
import { lastLinesOf } from './last-lines.ts'
import { TOO_LARGE } from './protocol.ts'
import type { Machine } from './target.ts'

/** Errors that report a failure, but not its cause. */
const NO_CAUSE = /did not finish within|without a message|exited with code \d+$|Killed|failed\. *$/

/**
 * Why a query failed on a host that ssh reaches. Exit 1. The kind is `unreadable-path` if `stderr` is about the path of
 * a `file` or `text` query.
 */
export const readError = (machine: Machine, query: string, stderr: string): Problem => {
  const { name } = machine
  const lines = linesOf(stderr)
  const error = lines.pop() ?? 'a command failed without a message'
  const [, path] = /^(?:file|text) (.*)/.exec(query) ?? []
  const kernelLog = [
    onHost(machine, 'journalctl -k -p warning -n 20 --no-pager'),
    'Fix the cause, then run the same command again',
  ]
  if (!path || !(error.includes(path) || error === TOO_LARGE)) {
    const output = lastLinesOf(lines.join('\n'), 3) || undefined
    const guess = `check the load, the mounts and the name resolution of ${name}. Look for disk errors and killed processes:`
    return failed(`Cannot read the state of ${name}`, {
      host: name,
      output,
      because: error,
      next:
        output || !NO_CAUSE.test(error)
          ? 'fix the cause, then run the same command again'
          : [guess, kernelLog],
    })
  }
  return failed(`Cannot read ${path} on ${name}`, {
    kind: 'unreadable-path',
    host: name,
    because: error.split(': ').at(-1),
    next: [
      'find the part of the path that fails, and look for disk errors:',
      onHost(machine, `namei -l ${quote(path)}`),
      kernelLog,
    ],
  })
}
