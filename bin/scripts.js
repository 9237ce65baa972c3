// Finds the script that a word of the command line means.
import { readdirSync, statSync } from 'node:fs'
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

/** The file of a runbook, for `status` or `runbooks/status.ts`. A name prefers the numbered runbooks, and a path your own. */
export const runbookFile = word => {
  if (isName(word)) return [`${ROOT}runbooks/${word}.ts`, `runbooks/${word}.ts`].find(isFile)
  // Printed commands name runbooks/NAME.ts, and must work in any directory.
  if (/^runbooks\/[\w-]+\.ts$/.test(word)) return [word, ROOT + word].find(isFile)
}

/** zx starts a file without an extension. But `backup` means 08-backup, and not a file that happens to have that name. */
const meansRunbook = word =>
  isName(word) &&
  (basename(process.argv[1]) === 'etcd-runbooks' ||
    readdirSync(`${ROOT}runbooks`).some(file => file.replace(/^\d+-/, '') === `${word}.ts`))

/** The script for zx, which can also be standard input or a URL. Undefined if it does not exist. */
export const scriptOf = word =>
  runbookFile(word) ??
  (word === '-' || /^\w+:/.test(word) || (isFile(word) && !meansRunbook(word)) ? word : undefined)
