import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { argv } from 'zx'
import { nearest } from '../../../lib/errors/did-you-mean.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { CHECKOUT } from './checkout.ts'
import { launcher } from './command-name.ts'

// bin/zx runs this if it gets no script, or a script that does not exist.

const files = readdirSync(`${CHECKOUT}runbooks`).filter(file => file.endsWith('.ts'))
const names = [...new Set(['all', 'status', ...files.map(file => basename(file, '.ts'))])]
const commandOf = (name: string) => commandLine(launcher(name))

/** Reads the source, because an import would fail for all runbooks if one of them has an error. */
const summaryOf = (name: string): string =>
  /\bsummary: (['"])(.+?)\1,/.exec(readFileSync(`${CHECKOUT}runbooks/${name}.ts`, 'utf8'))?.[2] ?? ''

/** The runbook whose name starts with this word, or is similar to it. */
const closestRunbook = (word: string) => {
  const near = nearest(word, [...names, ...names.map(name => name.replace(/^\d+-/, ''))])
  return names.find(name => name.startsWith(word)) ?? names.find(name => near && name.endsWith(near))
}

// The reader may close the pipe early, as head does.
process.stdout.on('error', () => {})
const missing = String(argv._[0])
const print = missing ? console.error : console.log
if (missing) {
  process.exitCode = 2
  const meant = closestRunbook(basename(missing, '.ts'))
  const what = missing.startsWith('-') ? `in ${missing}` : missing
  print(`There is no script ${what} (exit 2)${meant ? `. Did you mean:\n${commandOf(meant)}` : ''}\n`)
}
// A summary has at most 41 characters.
const [COLUMN, WIDTH] = [39, 80]
for (const name of names) {
  const [command, summary] = [commandOf(name), summaryOf(name)]
  const line = `${command}  `.padEnd(COLUMN) + summary
  print(line.length <= WIDTH ? line : `${command}\n${' '.repeat(COLUMN)}${summary}`)
}
print('\nAdd --help to a runbook for its examples and options.')
