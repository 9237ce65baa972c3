// Finds the script that a word of the command line means.
import { globSync, statSync } from 'node:fs'
import { basename } from 'node:path'
import { ROOT } from './locations.js'

export const isFile = path => {
  try {
    return !statSync(path).isDirectory()
  } catch {
    return false
  }
}

const isName = word => /^\w[\w-]*$/.test(word)

/** Of several, the highest number wins: your own runbooks come after those of this repository. */
const withNumber = (folder, name) => {
  const files = globSync(`[0-9]*-${name}.ts`, { cwd: folder })
  const file = files.sort().findLast(one => one.replace(/^\d+-/, '') === `${name}.ts`)
  return file && `${folder}/${file}`
}

/**
 * The file of a runbook, for `backup`, `08-backup` or `runbooks/08-backup.ts`.
 * Your own runbook wins, except over `all`, `init`, `status` and a name with its number.
 */
export const runbookFile = word => {
  if (isName(word))
    return [
      /^(\d|(all|init|status)$)/.test(word) && `${ROOT}runbooks/${word}.ts`,
      ...['runbooks', `${ROOT}runbooks`].flatMap(folder => [
        `${folder}/${word}.ts`,
        withNumber(folder, word),
      ]),
    ].find(file => file && isFile(file))
  // Printed commands name runbooks/NAME.ts, and must work in any directory.
  if (/^runbooks\/[\w-]+\.ts$/.test(word)) return [word, ROOT + word].find(isFile)
}

/** zx starts a file without an extension. But after etcd-runbooks, a name always means a runbook. */
const meansRunbook = word => isName(word) && basename(process.argv[1]) === 'etcd-runbooks'

/** The script for zx, which can also be standard input or a URL. Undefined if it does not exist. */
export const scriptOf = word =>
  runbookFile(word) ??
  (word === '-' || /^\w+:/.test(word) || (isFile(word) && !meansRunbook(word)) ? word : undefined)
