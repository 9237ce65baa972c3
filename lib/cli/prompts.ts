import { type Completer, createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { interrupted, PERMANENT, usage } from '../errors/problem.ts'
import type { Emit } from '../output/events.ts'
import { questionLines } from '../output/screen.ts'
import { limiter } from '../util/functions.ts'
import { Secret } from '../util/secret.ts'
import { SIGNALS } from './interrupts.ts'

type Terminal = { input: NodeJS.ReadableStream; output: NodeJS.WritableStream & { columns?: number } }

type Style = { hidden?: boolean; isRecorded?: boolean; completer?: Completer }

/** With --json, only standard error may be the terminal. */
const ownTerminal = (): Terminal | null => {
  const output = [process.stderr, process.stdout].find(stream => stream.isTTY)
  return process.stdin.isTTY && output ? { input: process.stdin, output } : null
}

/** One line of input; undefined at ^C, SIGTERM or end of input. */
const line = (
  { input, output }: Terminal,
  question: string,
  hidden: boolean,
  completer?: Completer,
): Promise<string | undefined> =>
  new Promise(resolve => {
    const lines = questionLines(question, output.columns || Number.POSITIVE_INFINITY)
    const prompt = `${lines.pop()} `
    output.write(lines.map(text => `${text}\n`).join('') + (hidden ? prompt : ''))
    const terminal = (input as { isTTY?: boolean }).isTTY === true
    // readline echoes its input, so a secret needs an output that discards it.
    const echo = hidden ? new Writable({ write: (_chunk, _encoding, done) => done() }) : output
    const reader = createInterface({ input, output: echo, terminal, completer, historySize: 0 })
    reader.setPrompt(prompt)
    reader.prompt()
    let answer: string | undefined
    reader.once('line', text => {
      answer = text
      reader.close()
    })
    const close = () => reader.close()
    reader.once('SIGINT', close)
    for (const signal of SIGNALS) process.on(signal, close)
    reader.once('close', () => {
      for (const signal of SIGNALS) process.off(signal, close)
      if (hidden || answer === undefined) output.write('\n')
      resolve(answer)
    })
  })

/** The `kind` of a typed no. */
export const DECLINED = 'declined'

/** Several clusters can run at the same time, so questions wait in a queue. */
const inTurn = limiter(1)

/**
 * Asks the operator, unless an option has the answer. Without a terminal, a question is a usage error. @throws Problem
 * exit 2 if --confirm-cluster names another cluster
 */
export const prompter = (
  { yes, confirmCluster, isStopping }: { yes: boolean; confirmCluster?: string; isStopping?: () => boolean },
  cluster: string,
  emit: Emit = () => {},
  terminal: Terminal | null = ownTerminal(),
) => {
  if (confirmCluster !== undefined && confirmCluster !== cluster)
    throw usage(`--confirm-cluster ${confirmCluster} does not match the selected cluster, ${cluster}`, {
      next: 'check --hosts and --cluster. A run can confirm only one cluster',
    })
  const stopAfterSignal = () => {
    if (isStopping?.()) throw interrupted('Stopped by a signal.')
  }
  const ask = async (
    question: string,
    insteadOf: string,
    { hidden = false, isRecorded = !hidden, completer }: Style = {},
  ): Promise<string | undefined> => {
    if (!terminal)
      throw usage(`“${question.trim()}” needs an answer, and there is no terminal`, {
        next: insteadOf,
        kind: PERMANENT,
      })
    return inTurn(async () => {
      stopAfterSignal()
      emit({ event: 'question', question })
      const answer = await line(terminal, question, hidden, completer)
      emit({ event: 'answer', question, answer: isRecorded ? (answer ?? 'none') : 'hidden' })
      stopAfterSignal()
      return hidden ? answer : answer?.trim()
    })
  }
  const requireAnswer = async (question: string, insteadOf: string, style: Style): Promise<string> => {
    const answer = await ask(question, insteadOf, style)
    if (answer === undefined) throw interrupted('Stopped: nothing was typed.')
    return answer
  }
  return {
    hasTerminal: terminal !== null,
    /** Returns when answered with yes or `--yes` was given. @throws Problem exit 130 when the answer is no */
    agree: async (question: string, withoutTerminal = 'use --yes'): Promise<void> => {
      if (yes) return
      const answer = await ask(`${question} [y/N] `, withoutTerminal)
      if (!/^y(es)?$/i.test(answer ?? ''))
        throw interrupted('Stopped: the answer was no.', answer === undefined ? {} : { kind: DECLINED })
    },
    /** For --confirm: asks before a step. @throws Problem exit 130 to quit */
    before: async (title: string): Promise<void> => {
      for (;;) {
        const answer = await ask(`${title}: continue or quit? [c/q] `, 'leave out --confirm')
        const chosen = ['continue', 'quit'].find(word => answer && word.startsWith(answer.toLowerCase()))
        if (answer === undefined || chosen === 'quit') throw interrupted(`Stopped before “${title}”`)
        if (chosen) return
      }
    },
    /** Asks for the cluster's name. `--yes` does not answer it. @throws Problem exit 130 for any other answer */
    typed: async (question: string): Promise<void> => {
      if (confirmCluster) return
      const answer = await ask(
        `${question}\nType ${cluster} to continue: `,
        `use --confirm-cluster ${cluster}`,
      )
      if (answer !== cluster) throw interrupted(`Stopped: ${cluster} was not typed.`)
    },
    /** Fails early if `typed` would fail later. @throws Problem exit 2 */
    canType: (because: string): void => {
      if (!terminal && !confirmCluster)
        throw usage(`The name ${cluster} must be typed, and there is no terminal`, {
          because,
          next: `use --confirm-cluster ${cluster}`,
        })
    },
    /** For zx's `question`. The answer may be a secret, so no event has it. @throws Problem exit 130 at ^C or end of input */
    text: async (question: string, completer?: Completer): Promise<string> => {
      const insteadOf =
        'run it on a terminal. Or replace question() with an option, or with agree(), which --yes answers'
      return requireAnswer(question, insteadOf, { isRecorded: false, completer })
    },
    /** Reads a line without showing it; `insteadOf` is how to answer without a terminal. @throws Problem exit 130 at ^C or end of input */
    secret: async (question: string, insteadOf: string): Promise<Secret> =>
      new Secret(await requireAnswer(question, insteadOf, { hidden: true })),
  }
}
export type Prompter = ReturnType<typeof prompter>
