import { readdirSync, readFileSync } from 'node:fs'
import { basename, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { argv } from 'zx'
import { nearest } from '../errors/did-you-mean.ts'
import { hangingIndent, wrap } from '../util/text.ts'

// bin/zx runs this if it gets no script, or a script that does not exist.

const root = fileURLToPath(new URL('../..', import.meta.url))
const names = readdirSync(`${root}/runbooks`)
  .filter(file => file.endsWith('.ts'))
  .map(file => basename(file, '.ts'))
const commandOf = (name: string) => `zx ${relative('.', `${root}/runbooks/${name}.ts`)}`

/** The descriptions come from the table in the README. */
const README = readFileSync(`${root}/README.md`, 'utf8')
const purposeOf = (name: string) =>
  README.split(`| [${name}](docs/runbooks/${name}.md) | `)[1]?.split(' |')[0]

/** The runbook whose name starts with this word, or is similar to it. */
const meantBy = (word: string) => {
  const near = nearest(word, [...names, ...names.map(name => name.replace(/^\d+-/, ''))])
  return names.find(name => name.startsWith(word)) ?? names.find(name => near && name.endsWith(near))
}

const [missing] = argv._.map(String)
const say = missing === undefined ? console.log : console.error
if (missing !== undefined) {
  process.exitCode = 2
  const meant = meantBy(basename(missing, '.ts'))
  say(`There is no script ${missing}${meant ? `; did you mean: ${commandOf(meant)}` : ''} (exit 2)\n`)
}
const column = Math.max(...names.map(name => commandOf(name).length)) + 2
const room = Math.max(20, Math.min(process.stdout.columns ?? 110, 110) - column)
for (const name of names)
  say(hangingIndent(commandOf(name).padEnd(column), wrap(purposeOf(name) ?? '', room)).join('\n'))
say('\nAdd --help to a runbook for details.')
