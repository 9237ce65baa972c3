import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { memoize } from '../util/functions.ts'
import { commandLine, quote } from '../util/quote.ts'
import { wordsOf } from './commands.ts'
import type { Session } from './session.ts'

// A script can call the functions of any `.sh` file. It sources only the files that it needs, each by its own path. So a
// syntax error names its file and line, and breaks only the scripts that use that file.

/** Texts of shell files by their relative paths, and the variables that every script gets. */
export type ShellLibrary = { files: Map<string, string>; variables: Record<string, string | number> }

/** Reads the `.sh` files below these folders of `root`. Programs start with `#!`, and are left out. */
export const readShellFiles = (root: string, folders: string[]): ShellLibrary['files'] =>
  new Map(
    folders
      .flatMap(folder =>
        readdirSync(join(root, folder), { recursive: true }).map(path => `${folder}/${path}`),
      )
      .filter(path => path.endsWith('.sh'))
      .sort()
      .map((path): [string, string] => [path, readFileSync(join(root, path), 'utf8')])
      .filter(([, text]) => !text.startsWith('#!')),
  )

/** The names of the functions and variables that a file defines. */
export const definedIn = memoize((text: string): string[] => text.match(/^\w+(?=\(\)|=)/gm) ?? [])

/** The line numbers stay. */
const withoutComments = (text: string): string => text.replace(/^ *#.*|(?<=^\w+\(\) [{(]) #.*/gm, '')

const wordsIn = (text: string) => new Set(withoutComments(text).match(/\w+/g))

/** For each library, the files that each file calls. */
const callsIn = new WeakMap<ShellLibrary['files'], Map<string, string[]>>()

const filesDefining = (files: ShellLibrary['files'], words: Set<string>): string[] =>
  [...files].flatMap(([path, text]) => (definedIn(text).some(name => words.has(name)) ? path : []))

/** The paths of the files that a script needs, also through other files. Any word of a script may be a call. */
export const filesFor = (files: ShellLibrary['files'], script: string): string[] => {
  const calls = callsIn.getOrInsertComputed(files, () => new Map())
  const calledBy = (path: string) => filesDefining(files, wordsIn(files.get(path)!))
  const needed = new Set(filesDefining(files, new Set(script.match(/\w+/g))))
  for (const path of needed)
    for (const called of calls.getOrInsertComputed(path, calledBy)) needed.add(called)
  return [...needed]
}

/** Makes the scripts of a session load their functions. An inner shell can source them from $SESSION/functions. */
export const withFunctions = ({ files, variables }: ShellLibrary, run: Session['run']): Session['run'] => {
  const stored = new Set<string>()
  // printf is built in. An upload for each file would start two processes.
  const store = (path: string, text: string) => `printf %s ${quote(text)} >"$SESSION"/${quote(path)} || exit`

  return async script => {
    const needed = filesFor(files, script.text)
    const missing = needed.filter(path => !stored.has(path))
    const loader = [
      ...Object.entries(variables).map(([name, value]) => `${name}=${quote(String(value))}`),
      ...needed.map(path => `. "$SESSION"/${quote(path)}`),
    ]
    const lines = [
      ...(missing.length ? [`(cd "$SESSION" && exec mkdir -p ${commandLine(missing.map(dirname))})`] : []),
      ...missing.map(path => store(path, withoutComments(files.get(path)!))),
      store('functions', loader.join('\n')),
      '. "$SESSION/functions"',
    ]
    const result = await run({ ...script, text: [...lines, script.text].join('\n') })
    if (result.code === 0) for (const path of missing) stored.add(path)
    return result
  }
}

/** Plans and records show a call of a function as the comment above it describes: `# Shown as: write $1 ($2 $3:$4)`. */
export const describeCall = ({ files }: ShellLibrary, command: string): string | undefined => {
  const [name = '', ...words] = wordsOf(command) ?? []
  const text = [...files.values()].find(text => definedIn(text).includes(name))
  const label = text && new RegExp(`^# Shown as: (.*)\\n${name}\\(`, 'm').exec(text)?.[1]
  return label?.replace(/\$(\d|\*)/g, (_, n) => (n === '*' ? words.join(' ') : (words[n - 1] ?? '')))
}
