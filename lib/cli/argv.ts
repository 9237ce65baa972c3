import { realpathSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { attempt } from '../util/functions.ts'

const indexOf = (url: string): number => {
  const file = realpathSync(fileURLToPath(url))
  return process.argv.findIndex((word, at) => at > 0 && attempt(() => realpathSync(word)) === file)
}

/** Whether zx or node was started with this script. `url` is its `import.meta.url`. */
export const isMain = (url: string): boolean => {
  const at = indexOf(url)
  return at > 0 && process.argv.slice(2, at).every(word => word.startsWith('-'))
}

/** The command-line arguments after the name of this script. */
export const wordsAfter = (url: string): string[] => process.argv.slice(indexOf(url) + 1)
