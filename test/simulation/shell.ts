import { memoize } from '../../lib/util/functions.ts'

// Interprets the part of POSIX sh that scripts use between their calls, as `sh -eu` does. Other syntax throws.

/** `exits`: the script ends here, even inside a condition. */
export type Outcome = { code: number; stdout?: string; exits?: boolean }

/** A simple command after its expansions. `from` and `to` are the files of `<` and `>`. */
export type Call = { words: string[]; from?: string; to?: string }

type Command = { isNegated: boolean } & ({ tokens: string[] } | { condition: List; body: List })
/** `a && b || c` */
type Chain = { operator?: string; command: Command }[]
type List = Chain[]

const WORD = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\$\([^()]*\)|\\.|[^\s;&|<>(){}])+/
const TOKEN = new RegExp(`\\\\\\n|\\d?>&[\\d-]|\\d?[<>]|&&|\\|\\||${WORD.source}|[^ \\t]`, 'gs')
const SEPARATOR = /^([;\n]|&&|\|\|)$/
const UNKNOWN = /^([|&(){}]|else|elif|for|while|until|case)$/

const parse = memoize((text: string): List => {
  const tokens: string[] = (text.match(TOKEN) ?? []).filter(token => token !== '\\\n')
  const take = (pattern: RegExp) => (pattern.test(tokens[0] ?? '') ? tokens.shift() : undefined)

  const command = (): Command => {
    while (take(/^\n$/));
    const isNegated = take(/^!$/) !== undefined
    if (take(/^if$/)) return { isNegated, condition: list(/^then$/), body: list(/^fi$/) }
    const end = tokens.findIndex(token => SEPARATOR.test(token))
    const own = tokens.splice(0, end < 0 ? tokens.length : end)
    if (own.some((token, at) => UNKNOWN.test(token) && (!at || token.length === 1)))
      throw new Error(`the simulation cannot parse ${own.join(' ')}`)
    return { isNegated, tokens: own }
  }

  const list = (end: RegExp): List => {
    const chains: List = []
    for (;;) {
      while (take(/^[;\n]$/));
      if (end.test(tokens[0] ?? '')) break
      if (!tokens.length) throw new Error(`the simulation cannot parse ${text}`)
      const chain: Chain = [{ command: command() }]
      while (/^(&&|\|\|)$/.test(tokens[0] ?? '')) chain.push({ operator: tokens.shift(), command: command() })
      chains.push(chain)
    }
    tokens.shift()
    return chains
  }
  return list(/^$/)
})

/** Runs top-level commands until one fails, and returns the exit code. An error of `call` is a kill: no trap runs. */
export const interpret = async (
  commands: string[],
  call: (command: Call) => Promise<Outcome>,
  onExit: (code: number) => void,
): Promise<number> => {
  const variables = new Map([['SESSION', '$SESSION']])
  let onEnd: string | undefined

  const expand = async (word: string, substitutions: Outcome[], isQuoted = false): Promise<string> => {
    const pieces = isQuoted
      ? /\$\([^()]*\)|\$\w+|\\.|.[^$\\]*/gs
      : /'[^']*'|"(?:\\.|[^"\\])*"|\$\([^()]*\)|\$\w+|\\.|.[^'"$\\]*/gs
    let text = ''
    for (const piece of word.match(pieces) ?? [])
      if (!isQuoted && piece[0] === "'") text += piece.slice(1, -1)
      else if (!isQuoted && piece[0] === '"') text += await expand(piece.slice(1, -1), substitutions, true)
      else if (piece[0] === '\\') text += piece[1]
      else if (piece.startsWith('$(')) {
        substitutions.push(await runList(parse(piece.slice(2, -1))))
        text += substitutions.at(-1)!.stdout ?? ''
      } else if (!/^\$\w/.test(piece)) text += piece
      else if (variables.has(piece.slice(1))) text += variables.get(piece.slice(1))
      else throw new Error(`${piece} is not set`)
    return text
  }

  const runSimple = async ([...tokens]: string[]): Promise<Outcome> => {
    const substitutions: Outcome[] = []
    const command: Call = { words: [] }
    for (let token = tokens.shift(); token; token = tokens.shift()) {
      const [, variable, value] = (!command.words.length && /^(\w+)=(.*)/s.exec(token)) || []
      if (variable) variables.set(variable, await expand(value!, substitutions))
      else if (token === '<') command.from = await expand(tokens.shift()!, substitutions)
      else if (token === '>') command.to = await expand(tokens.shift()!, substitutions)
      else if (token === '2>') tokens.shift()
      else if (!/^\d?>&/.test(token))
        command.words.push(/['"$\\]/.test(token) ? await expand(token, substitutions) : token)
    }
    const [name, action, ...signals] = command.words
    if (name === 'trap' && signals.includes('EXIT')) onEnd = action === '-' ? undefined : action
    return name && name !== 'trap' ? call(command) : { code: substitutions.at(-1)?.code ?? 0 }
  }

  const runCommand = async (command: Command, isCondition: boolean): Promise<Outcome> => {
    if ('tokens' in command) return runSimple(command.tokens)
    const condition = await runList(command.condition, true)
    if (condition.exits) return condition
    return condition.code ? { code: 0 } : runList(command.body, isCondition)
  }

  const runList = async (list: List, isCondition = false): Promise<Outcome> => {
    let last: Outcome = { code: 0 }
    for (const chain of list)
      for (const [at, { operator, command }] of chain.entries()) {
        if (operator && (operator === '&&') === (last.code !== 0)) continue
        const mayFail = isCondition || command.isNegated || at < chain.length - 1
        last = await runCommand(command, mayFail)
        if (last.exits || (last.code && !mayFail)) return { ...last, exits: true }
        if (command.isNegated) last = { code: Number(!last.code) }
      }
    return last
  }

  let last: Outcome = { code: 0 }
  for (const [at, command] of commands.entries()) {
    last = await runList(parse(command))
    if (last.exits || at === commands.length - 1) break
    onExit(last.code)
  }
  const cleanup = await runList(parse(onEnd ?? ''))
  const { code } = cleanup.exits ? cleanup : last
  onExit(code)
  return code
}
