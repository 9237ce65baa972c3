import type { ProcessOutput, ProcessPromise } from 'zx'

/** The part of zx's `ProcessPromise` that a command on a host has. As in zx, `text`, `lines` and `json` include stderr. */
export type HostPromise = Promise<ProcessOutput> &
  Pick<ProcessPromise, 'text' | 'lines' | 'json' | 'exitCode'> & {
    nothrow: (value?: boolean) => HostPromise
    /** Has no effect: only --verbose prints the output of a host. */
    quiet: () => HostPromise
  }

const TIMEOUT = 'Write host.$({ timeout: SECONDS }), with a number'
const AWAIT = 'Await the command first'
const UPLOAD = 'Redirect the input of the command from upload(text)'

/** What replaces the other methods and options of zx. */
const METHODS = {
  timeout: TIMEOUT,
  kill: TIMEOUT,
  abort: TIMEOUT,
  pipe: 'Write | inside the command, or pass on its .text()',
  verbose: 'Print its result with echo',
  stdin: UPLOAD,
  stdout: AWAIT,
  stderr: AWAIT,
  buffer: AWAIT,
}
const OPTIONS = {
  cwd: 'Start the script with cd',
  env: 'Write NAME=value before the command',
  input: UPLOAD,
  signal: TIMEOUT,
  sync: AWAIT,
  halt: 'Build the script with the tag sh, and run it later',
  shell: 'Write bash -c before the command',
}

const unsupported = (what: string, advice: string) =>
  new TypeError(`A command on a host has no ${what}. ${advice}`)

/** Calls `run` after the chained methods, so a refused command is never sent. @throws TypeError for what only zx has */
export const hostPromise = <Options extends { nothrow?: boolean; timeout?: number }>(
  given: Options,
  run: (options: Options) => Promise<ProcessOutput>,
): HostPromise => {
  for (const [name, advice] of Object.entries(OPTIONS))
    if (name in given) throw unsupported(`option ${name}`, advice)
  if (typeof given.timeout === 'string') throw unsupported(`timeout “${given.timeout}”`, TIMEOUT)
  const options = { ...given }
  let refusal: Error | undefined
  const start = async () => {
    await undefined
    if (refusal) throw refusal
    return await run(options)
  }
  const promise = start() as HostPromise
  promise.text = async encoding => (await promise).text(encoding)
  promise.lines = async delimiter => (await promise).lines(delimiter)
  promise.json = async () => (await promise).json()
  promise.quiet = () => promise
  promise.nothrow = (value = true) => {
    options.nothrow = value
    return promise
  }
  void Object.defineProperty(promise, 'exitCode', { get: async () => (await promise.nothrow()).exitCode })
  for (const [name, advice] of Object.entries(METHODS))
    void Object.defineProperty(promise, name, {
      get: () => {
        promise.catch(() => {})
        refusal = unsupported(`.${name}`, advice)
        throw refusal
      },
    })
  return promise
}
