import { randomBytes } from 'node:crypto'
import type { Session } from './session.ts'

// Splits a script into its commands, so that the plan and the record can list them with their exit codes.

const QUOTED = /'[^']*'|"(?:\\.|[^"\\])*"|\\.|(?<!\S)#[^\n]*/gs
/** A quoted newline does not end a line. */
const LINE = new RegExp(`(?:${QUOTED.source}|[^\\n])+`, 'gs')
const KEYWORD = /(?<=(?:^|[;&|({!]|\b(?:then|else|do)) *)(?:if|for|while|until|fi|done)\b|[(){}]/g
const CLOSING = /^(fi|done|[)}])/

/** The top-level commands of a script, with even indentation. A script with `case` or a here-document stays whole. */
export const splitCommands = (script: string): string[] => {
  const commands: string[] = []
  let depth = 0
  let isContinued = false
  for (const [line] of script.matchAll(LINE)) {
    const code = line.replace(QUOTED, text => (text[0] === '#' ? '' : '_')).trim()
    if (/<<|\besac\b/.test(code)) return [script]
    if (!code) continue
    const indent = depth - Number(CLOSING.test(code) || /^(else|elif)\b/.test(code)) + Number(isContinued)
    if (depth || isContinued) commands.push(`${commands.pop()}\n${'  '.repeat(indent)}${line.trim()}`)
    else commands.push(line.trim())
    for (const [word] of code.matchAll(KEYWORD)) depth += CLOSING.test(word) ? -1 : 1
    if (depth < 0) return [script]
    isContinued = /(&&|\|)$/.test(code)
  }
  return commands
}

/** The words of a command without their quotes. Undefined if it has an operator, a redirection or an expansion. */
export const wordsOf = (command: string): string[] | undefined => {
  if (/[;&|<>$`\n]/.test(command.replace(/\\'|'[^']*'/g, ''))) return
  return command.match(/(?:'[^']*'|\\'|[^\s'])+/g)?.map(word => word.replace(/'([^']*)'|\\(')/g, '$1$2'))
}

const TOKEN = new RegExp(`(?:${QUOTED.source}|[^\\s;&|()<>\`])+|[\\n;&|()\`]`, 'gs')

/** The words of each simple command in a script, without quotes and comments. Nothing is expanded. */
export const simpleCommands = (script: string): string[][] => {
  const commands: string[][] = [[]]
  for (const [token] of script.replaceAll('\\\n', '').matchAll(TOKEN))
    if (/^[\n;&|()`]$/.test(token)) commands.push([])
    else if (token[0] !== '#') commands.at(-1)!.push(token.replace(/'([^']*)'|"([^"]*)"|\\(.)/g, '$1$2$3'))
  return commands
}

/** Runs commands as one script. `onExit` gets the exit code of each command that has run, as soon as it is known. */
export const withExitCodes =
  (run: Session['run'], commands: string[], onExit: (code: number) => void): Session['run'] =>
  async script => {
    const mark = `@${randomBytes(6).toString('hex')}`
    const marks = new RegExp(`\\n?${mark} (\\d+)\\n?`, 'g')
    // It keeps $?, and a lost connection must not end the script between a stop and a start.
    const report = `(code=$?; trap '' PIPE; printf '\\n${mark} %s\\n' $code || :; exit $code) 2>/dev/null && :`
    let reported = 0
    const result = await run({
      ...script,
      text: commands.join(`\n${report}\n`),
      onOutput: lines => {
        for (const [, code] of lines.matchAll(marks)) {
          reported++
          onExit(Number(code))
        }
        script.onOutput?.(lines.replace(marks, '\n'))
      },
    })
    // The last lines arrive with the result.
    for (const [, code] of [...result.stdout.matchAll(marks)].slice(reported)) onExit(Number(code))
    onExit(result.code)
    return { ...result, stdout: result.stdout.replace(marks, '') }
  }
