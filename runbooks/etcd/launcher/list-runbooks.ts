import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename } from 'node:path'
import { argv } from 'zx'
import { nearest } from '../../../lib/errors/did-you-mean.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { CHECKOUT } from './checkout.ts'
import { launcher } from './command-name.ts'

// bin/zx runs this if it gets no script, or a script that does not exist.

const namesIn = (folder: string) =>
  readdirSync(folder).flatMap(file => (file.endsWith('.ts') ? basename(file, '.ts') : []))
const names = [...new Set(['all', 'status', ...namesIn(`${CHECKOUT}runbooks`)])]
const commandOf = (name: string) => commandLine(launcher(name))

/** Reads the source, because an import would fail for all runbooks if one of them has an error. */
const summaryOf = (name: string): string =>
  /\bsummary: (['"])(.+?)\1,/.exec(readFileSync(`${CHECKOUT}runbooks/${name}.ts`, 'utf8'))?.[2] ?? ''

/** 12-rotate-certificates also answers to `rotate-certificates`, `rotate` and `certificates`. */
const formsOf = (name: string) => [
  name,
  name.replace(/^\d+-/, ''),
  ...name.split('-').filter(part => /\D/.test(part)),
]

/** The runbook whose name starts with this word, or is similar to it. It can be one of the operator's own. */
const closestRunbook = (word: string) => {
  const all = [...names, ...(attempt(() => namesIn('runbooks')) ?? [])]
  // Two edits turn a short word into an unrelated one.
  const forms = all.flatMap(formsOf).filter(form => word.length > 4 || form[0] === word[0]?.toLowerCase())
  const start = /^\d$/.test(word) ? `0${word}` : word
  const near =
    all.find(name => name.startsWith(start)) ??
    nearest(word, forms) ??
    forms.find(form => form.startsWith(word))
  return all.find(name => near && formsOf(name).includes(near))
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
  if (attempt(() => statSync(missing).isFile()))
    print(`To start the file with that name, write ./${missing}\n`)
}
// A summary has at most 41 characters.
const [COLUMN, WIDTH] = [39, 80]
for (const name of names) {
  const [command, summary] = [commandOf(name), summaryOf(name)]
  const line = `${command}  `.padEnd(COLUMN) + summary
  print(line.length <= WIDTH ? line : `${command}\n${' '.repeat(COLUMN)}${summary}`)
}
print('\nAdd --help to a runbook for its examples and options.')
