import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Creates a directory that git ignores, wherever it is. An existing .gitignore stays. */
export const makeUntracked = (directory: string, mode = 0o700): void => {
  const rules = join(directory, '.gitignore')
  mkdirSync(directory, { recursive: true, mode })
  if (!existsSync(rules)) writeFileSync(rules, '*\n', { mode: 0o600 })
}
