import { failed, Problem } from '../errors/problem.ts'
import { quote } from '../util/quote.ts'
import { linesOf } from '../util/text.ts'
import { onHost } from './arguments.ts'
import { lastLinesOf } from './last-lines.ts'
import { TOO_LARGE } from './protocol.ts'
import type { Machine } from './target.ts'

/** The kinds of a failed read. With `exit-code`, the script ran to its end, and reported a failure. */
const KINDS = ['unreadable-path', 'missing-program', 'exit-code', 'failed-read'] as const

/** Whether a read has failed on a host that ssh still reaches. */
export const isFailedRead = (error: unknown): error is Problem =>
  error instanceof Problem && KINDS.some(kind => kind === error.kind)

/** For `.catch`: returns the problem of a failed read. All other errors pass. */
export const asValue = (error: unknown): Problem => {
  if (isFailedRead(error)) return error
  throw error
}

/** Like `asValue`, but `unknown` stands for the result. */
export const ifUnread =
  <const Unknown>(unknown: Unknown) =>
  (error: unknown): Unknown =>
    asValue(error) && unknown

/** Errors that report a failure, but not its cause. */
const NO_CAUSE = /did not finish within|without a message|exited with code \d+$|Killed|failed\. *$/

/**
 * Why a query failed on a host that ssh reaches. Exit 1. The kind is `unreadable-path` if `stderr` is about the path of
 * a `file` or `text` query.
 */
export const readError = (
  machine: Machine,
  query: string,
  stderr: string,
  kind: (typeof KINDS)[number] = 'failed-read',
): Problem => {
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
      kind,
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

/** How the script of an `output` or `test` query has ended. */
export type Outcome = { code: number; text: string; errors: string }

/** As dash, bash and timeout(1) report it. */
const MISSING_PROGRAM =
  /^\S{0,99}\/session[.\d]*\/\S+: (?:line )?\d+: (?:\S+: )?(\S+): (?:command )?not found$|^timeout: failed to run command .([^\s']+)/m
/** A journal can always lack entries. So a damaged part of it fails no read, and stops no repair. */
const DISK_ERROR = /^(?!.* journal[ :]).*: Input\/output error$/m
const KILLED = 137

/**
 * The text of an `output` query, the result of a `test` query, or why it failed. sh has no pipefail, so only the errors
 * show a missing program or a failed disk inside a pipeline.
 */
export const answerOf = (machine: Machine, query: string, { code, text, errors }: Outcome) => {
  const [, ofShell, missing = ofShell] = MISSING_PROGRAM.exec(errors) ?? []
  if (missing) return readError(machine, query, `${missing} is not installed`, 'missing-program')
  const [diskError] = DISK_ERROR.exec(errors) ?? []
  if (diskError) return readError(machine, query, diskError)
  if (query.startsWith('test ') && code <= 1) return code === 0
  if (code === 0) return text
  const [, program = 'a command'] = /^\w+ (?!(?:if|for) )(\w[\w-]*)(?:\s|$)/.exec(query) ?? []
  const kind = code === KILLED ? 'failed-read' : 'exit-code'
  return readError(machine, query, `${errors}\n${program} exited with code ${code}`, kind)
}
