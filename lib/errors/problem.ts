import { unescape as unescapeUrl } from 'node:querystring'
import { fileURLToPath } from 'node:url'
import type { ProcessOutput } from 'zx'
import type { Advice } from './advice.ts'
import { EXIT, type ExitCode } from './exit-codes.ts'

export * from './advice.ts'

/** The lines of an error below its message, in the printed order. */
export type Details = {
  host?: string
  command?: string
  /** `command` only describes the call of a shell function. */
  isSummary?: true
  /** Last lines of what failed. */
  output?: string
  because?: string
  /** What state things are in now. */
  state?: string
  next?: Advice
}

/** `kind`, such as `member-down`, lets code recognise a problem. `brief` is the message without its host or position. */
type More = Details & { kind?: string; brief?: string }

/** Only `fail` stops a run. */
type Level = 'fail' | 'warn' | 'info'

/** An error, a warning or a notice for the operator. */
export class Problem extends Error {
  override name = 'Problem'
  readonly exit: ExitCode
  readonly details: Details
  readonly level: Level
  readonly kind?: string
  readonly brief?: string
  constructor(
    exit: ExitCode,
    message: string,
    { kind, brief, ...details }: More = {},
    level: Level = 'fail',
  ) {
    super(message)
    this.exit = exit
    this.details = details
    this.level = level
    this.kind = kind
    this.brief = brief
  }
}

/** A step went wrong. Exit 1. */
export const failed = (message: string, details?: More) => new Problem(EXIT.failed, message, details)

/** The command line or the inventory is invalid. No host was contacted. */
export const usage = (message: string, details?: More) => new Problem(EXIT.usage, message, details)

/** A host does not answer, or refuses the login. */
export const unreachable = (message: string, details?: More) =>
  new Problem(EXIT.unreachable, message, details)

export const NO_CHANGE = 'nothing was changed'
/** The `state` of a problem, where other steps or hosts may have changed something. */
export const stateOfStep = (state?: string) => (state === NO_CHANGE ? 'this step changed nothing' : state)

/** The change would endanger the cluster, or touch something unmanaged. */
export const refused = (message: string, details?: More) =>
  new Problem(EXIT.refused, message, { state: NO_CHANGE, ...details })

/** The operator has stopped the run. Exit 130. */
export const interrupted = (message: string, details?: More) =>
  new Problem(EXIT.interrupted, message, { ...details, next: 'run the same command to resume' })

/** The run continues after a warning or a notice. */
export const warning = (message: string, details?: More) =>
  new Problem(EXIT.refused, message, details, 'warn')
/** Information that does not stop the run. */
export const notice = (message: string, details?: More) => new Problem(EXIT.refused, message, details, 'info')

const KIT = fileURLToPath(new URL('..', import.meta.url))
/** The file, line and column of a stack frame. */
const PLACE = /^ {1,8}at (?:[^/\n]*[ (])?(?:file:\/\/)?(\/.*:\d+:\d+)/gm

/** The line of an error, and its callers up to the script `file`. */
const placesOf = (error: Error, file: string): string[] => {
  // A failed `$` of zx has its position in the message.
  const places = [...`${error.message}\n${error.stack}`.matchAll(PLACE)]
    .map(([, place]) => unescapeUrl(place!))
    .filter(place => !place.startsWith(KIT) && !place.includes('/node_modules/'))
  const own = places.slice(0, places.findIndex(place => place.startsWith(`${file}:`)) + 1 || 1)
  return [...new Set(own.length ? own : [file])].map(place => place.replace(`${process.cwd()}/`, ''))
}

/** An unexpected error in a script that the operator wrote. */
const ownMistake = (
  error: Error & Partial<Pick<ProcessOutput, 'exitCode' | 'signal' | 'stderr' | 'stdout'>>,
  place: string,
): Problem => {
  const { exitCode, signal, stderr, stdout, cause } = error
  if (signal === 'SIGINT') return interrupted(`Stopped the local command at ${place}`)
  const details = {
    because: `your runbook failed at ${place}`,
    state: 'later steps did not start',
    next: 'fix the cause. docs/own-runbook.md lists what differs from zx',
  }
  if (exitCode === undefined) return failed(error.message, details)
  const output = (stderr || stdout)?.trim().split('\n').slice(-10).join('\n') || undefined
  const reason = cause ?? signal ?? `exit code ${exitCode}`
  return failed(`A local command failed: ${reason}`, { output, ...details })
}

/** Turns an unexpected error into a problem with exit code 1, the top of its stack trace, and its line in the runbook. */
export const toProblem = (
  thrown: unknown,
  { name, ownFile }: { name?: string; ownFile?: string } = {},
): Problem => {
  if (thrown instanceof Problem) {
    const { exit, message, details, kind } = thrown
    if (!ownFile || !details.command || !thrown.stack?.includes(ownFile)) return thrown
    return new Problem(exit, `${message}, at ${placesOf(thrown, ownFile).at(-1)}`, { ...details, kind })
  }
  const error = thrown instanceof Error ? thrown : new Error(String(thrown))
  if (ownFile) return ownMistake(error, placesOf(error, ownFile).join(', called from '))
  const frames = error.stack?.match(/(?<=^ {1,8})at .*\.ts:.*/gm) ?? []
  return failed(error.message, {
    output: frames.filter((frame, at) => at < 3 || frame.includes(`/${name}.ts:`)).join('\n'),
    because: 'this error is unexpected: a fault on this machine, or a bug in the runbooks',
    state: 'a change may be half done. The next run resumes it',
    next: 'run the same command again. If the error repeats, see docs/troubleshooting.md, “Report a bug”',
  })
}

/** What a check returns: no problem, one problem, or nested lists and promises of problems. */
export type Problems = Resolved | Promise<Resolved>
type Resolved = Problem | undefined | false | readonly Problems[]

/** Waits for all checks, and returns their problems in order. */
export const allProblems = async (problems: Problems): Promise<Problem[]> => {
  const found = await problems
  if (!found) return []
  return found instanceof Problem ? [found] : (await Promise.all(found.map(allProblems))).flat()
}

/** The first problem that stops a run. Use it where later problems may only follow from an earlier problem. */
export const firstFailure = async (...problems: Problems[]): Promise<Problem | undefined> =>
  (await allProblems(problems)).find(({ level }) => level === 'fail')

/** Throws the first failure. */
export const stopIf = async (...problems: Problems[]): Promise<void> => {
  const failure = await firstFailure(problems)
  if (failure) throw failure
}

/** The `kind` of a problem that an earlier runbook of the chain removes. A dry run of that chain does not mention it. */
export const NOT_SET_UP = 'not-set-up'

/** The `kind` of a problem that no earlier step removes. It also stops a dry run that has planned changes. */
export const PERMANENT = 'permanent'

/** For an error that must not end the run. @throws Problem exit 130 after Ctrl-C */
export const unlessInterrupted = (error: unknown): Problem => {
  const problem = toProblem(error)
  if (problem.exit === EXIT.interrupted) throw problem
  return problem
}
