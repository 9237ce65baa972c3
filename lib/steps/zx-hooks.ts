import { AsyncLocalStorage } from 'node:async_hooks'
import type { ChildProcess } from 'node:child_process'
import { createRequire } from 'node:module'
import readline, { type Completer, type ReadLineOptions } from 'node:readline'
import { prompter } from '../cli/prompts.ts'

// Makes zx's `$` and `question` follow the rules of a run. Several clusters can run in one process.

const listing = new AsyncLocalStorage<(command: string) => void>()
const asking = new AsyncLocalStorage<Ask>()
type Ask = (question: string, completer?: Completer) => Promise<string>

const hooks = new WeakSet<object>()

/** zx looks for a frame with `file://`, but a source map turns the frames of the script into paths. */
const callerOfZx = () =>
  new Error()
    .stack!.split(/\n +at /)
    .slice(2)
    .find(frame => !/\/node_modules\/|\bnode:/.test(frame)) ?? ''

/** Sets `$.spawn` and `$.spawnSync` in each loaded copy of zx. A globally installed zx has its own `$`. */
const hookCommands = () => {
  for (const [path, module] of Object.entries(createRequire(import.meta.url).cache)) {
    if (!path.endsWith('/zx/build/core.cjs') || !module?.loaded) continue
    const { $, Fail } = module.exports as typeof import('zx')
    if (Fail) Fail.getCallerLocation = callerOfZx
    for (const name of ['spawn', 'spawnSync'] as const) {
      if (hooks.has($[name])) continue
      const start = $[name] as (...words: unknown[]) => never
      $[name] = (command: string, words?: unknown, options?: object) => {
        const list = listing.getStore()
        if (!list) return start(command, words, options)
        list(command.replace($.prefix ?? '', ''))
        // A skipped command may have been the one that creates the directory.
        const child: ChildProcess = start('true', [], { ...options, cwd: '/', input: undefined })
        child.stdin?.on('error', () => {})
        return child as never
      }
      hooks.add($[name])
    }
  }
}

/** zx has no hook for `question`. It opens a reader with these options, and resolves its promise with the answer. */
const hookQuestions = () => {
  const open = readline.createInterface
  readline.createInterface = ((...words: [ReadLineOptions]) => {
    const [options] = words
    if (options.input !== process.stdin || Object.keys(options).join() !== 'input,output,terminal,completer')
      return open(...words)
    const ask = asking.getStore() ?? prompter({ yes: false }, '').text
    return {
      question: (text: string, resolve: (answer: Promise<string>) => void) =>
        resolve(ask(text, options.completer as Completer)),
      close: () => {},
    }
  }) as typeof open
}

// A script can ask, or copy the options of `$`, before its run starts.
hookCommands()
hookQuestions()

/** While `work` runs, zx's `$` only passes its commands to `list`. They succeed without output. */
export const skipLocalCommands = <T>(list: (command: string) => void, work: () => T): T => {
  hookCommands()
  return listing.run(list, work)
}

/** While `work` runs, zx's `question` calls `ask`, and rejects with its error. */
export const routeQuestions = <T>(ask: Ask, work: () => T): T => asking.run(ask, work)
