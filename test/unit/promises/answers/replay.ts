import childProcess from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import { type Advice, adviceLines, Problem } from '../../../../lib/errors/problem.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { hostsOf } from '../../../../lib/steps/spec.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import type { Hosts } from '../../../simulation/simulation.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { MARK, UNCHANGED } from './lies.ts'

// Records the reads of a run, and repeats the run with a lie in one answer.

export type Scenario = {
  w: Pick<Hosts, 'forge' | 'onOpen' | 'onRequest' | 'savepoint' | 'events' | 'scripts' | 'logins' | 'next'>
  run: () => Promise<unknown>
  /** The local folder that the run changes. */
  folder: string
  /** More answers, by a part of `HOST QUERY`. A function gets `w`. */
  answers?: Record<string, unknown>
}

/** The first answer to a query, and the first host that gave it. */
export type Read = { host: string; query: string; answer: unknown }

/** A place that a hostile text has reached. `host` runs the command. */
export type Leak = { kind: string; text: string; host?: string }

/** Without what differs between hosts and between runs. */
export const keyOf = (query: string) =>
  query.replace(/(?<=etcd|lb|10\.0\.0\.\d)\d|[\da-f]{8,}|\d{8}T\d+Z/g, '')

type Functions = Record<string, (...words: unknown[]) => unknown>

/** Runs `work` without real waits, and reports each call that opens a local file or starts a program. Returns its error. */
const observed = async (work: () => Promise<unknown>, onCall: (name: string, words: unknown[]) => void) => {
  const originals: [object, object][] = []
  const replace = (module: object, name: string, value: unknown) => {
    originals.push([module, { [name]: (module as Functions)[name] }])
    Object.assign(module, { [name]: value })
  }
  for (const module of [fs, childProcess] as unknown as Functions[])
    for (const name of Object.keys(module).filter(name =>
      /(?<!realpath)Sync$|^(spawn|execFile|create\w+Stream)$/.test(name),
    )) {
      const original = module[name]!
      replace(module, name, (...words: unknown[]) => {
        onCall(name, words)
        return original(...words)
      })
    }
  // Each wait ends at its first failed check.
  const { now } = Date
  let skipped = 0
  replace(Date, 'now', () => now() + 60_000 * skipped++)
  replace(timers, 'setTimeout', () => timers.setImmediate())
  syncBuiltinESMExports()
  const error = await work().then(
    () => undefined,
    error => error,
  )
  for (const [module, original] of originals) Object.assign(module, original)
  syncBuiltinESMExports()
  return error
}

/** The `next` of all events, also of their findings. */
const adviceIn = (value: unknown): Advice[] =>
  value instanceof Object
    ? Object.entries(value).flatMap(([key, inner]) => (key === 'next' ? [inner as Advice] : adviceIn(inner)))
    : []

/** Returns `record` and `replay`. Both start with the hosts and the folder as they are now. */
export const replayer = ({ w, run, folder, answers = {} }: Scenario) => {
  const [resetHosts, saved] = [w.savepoint(), temporaryFolder()]
  fs.cpSync(folder, saved, { recursive: true, preserveTimestamps: true })
  let hasWritten = false

  const play = async (
    forge: (host: string, query: string, honest: unknown) => unknown,
    leaks: Leak[] = [],
  ) => {
    resetHosts()
    w.logins.length = 0
    if (hasWritten) {
      fs.rmSync(folder, { recursive: true })
      fs.cpSync(saved, folder, { recursive: true, preserveTimestamps: true })
    }
    hasWritten = false
    const watch = (kind: string, text: string, host?: string, pattern = MARK) => {
      if (pattern.test(text)) leaks.push({ kind, text, host })
    }
    w.forge(({ name }, query, honest) => {
      if (!query.startsWith('change ')) watch('read', query, name)
      const given = Object.keys(answers).find(part => `${name} ${query}`.includes(part))
      const answer = given ? answers[given] : honest
      return forge(name, query, answer instanceof Function ? answer(w) : answer)
    })
    w.onRequest(({ name }, { text, files, changes }) => {
      if (changes) watch('command', text, name)
      for (const content of files.values()) watch('upload', String(content), name, UNCHANGED)
    })
    const error = await observed(run, (name, words) => {
      hasWritten ||= !/^(read|exists|l?stat)/.test(name)
      const isContent = /^(write|append)/.test(name)
      if (isContent) watch('local content', String(words[1]), undefined, UNCHANGED)
      const call = `${name} ${JSON.stringify(isContent ? words[0] : words.slice(0, 2))}`
      watch('local call', call)
      if (MARK.test(call)) throw new Error(call)
    })

    // The simulation throws at a command that it does not expect.
    if (error && !(error instanceof Problem) && !/^.*\n.*\/test\//.test(error.stack))
      leaks.push({ kind: 'crash', text: error.stack.split('\n').slice(0, 3).join('\n') })
    for (const address of w.logins) watch('login', address)
    for (const event of w.events) if (event.event === 'command') watch('command', event.command, event.host)
    for (const line of adviceLines([error ? error.details?.next : w.next(), adviceIn(w.events)]))
      if ('text' in line) watch('sentence', line.text, undefined, UNCHANGED)
      else if ('paste' in line) watch('line to paste', line.paste, undefined, UNCHANGED)
      else if ('runbook' in line) watch('advised runbook', line.args.join(' '))
      else watch('advised command', line.command, line.host)
    return error
  }

  return {
    /** Runs without a lie. `callers` has `FILE:LINE` of the code that has read. */
    record: async () => {
      const reads = new Map<string, Read>()
      const callers = new Set<string>()
      const trace = () => {
        const frames = new Error().stack!.match(/(?<=\/)(lib|runbooks)\/[\w./-]+:\d+/g) ?? []
        for (const frame of frames) callers.add(frame)
      }
      const traced = <Call extends (...words: never[]) => unknown>(call: Call) =>
        ((...words: never[]) => {
          trace()
          return call(...words)
        }) as Call
      w.onOpen(cluster => {
        // For the hosts that the run connects later.
        cluster.facts.read = traced(cluster.facts.read)
        for (const host of hostsOf<Host>(cluster))
          for (const read of ['$', 'output', 'test', 'tryOutput', 'text'] as const)
            Object.assign(host, { [read]: traced(host[read]) })
      })
      const error = await play((host, query, answer) => {
        trace() // for the `$` of a host that the run connects later
        if (query !== 'clock' && !reads.has(keyOf(query))) reads.set(keyOf(query), { host, query, answer })
        return answer
      })
      w.onOpen(() => {})
      return { reads: [...reads.values()], callers, error }
    },

    /** Runs with `lie` as the answer to this read. The host also confirms each file that it has made up. */
    replay: async (read: Read, lie: unknown): Promise<Leak[]> => {
      const [leaks, key]: [Leak[], string] = [[], keyOf(read.query)]
      await play((host, query, honest) => {
        if (host !== read.host) return honest
        if (keyOf(query) === key) return lie
        return query.startsWith('file ') && MARK.test(query) ? FILE : honest
      }, leaks)
      return leaks
    },
  }
}
