import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { memoize } from '../../../lib/util/functions.ts'

const has = memoize((need: string) => {
  // Root in a container may be unable to mount.
  const [program, ...words] =
    need === 'root' ? ['unshare', '--mount', 'true'] : ['sh', '-c', `command -v ${need}`]
  return spawnSync(program!, words).status === 0
})

/** The options of a test that needs `root` or these programs. `npm run test:unit` skips it without them, and `npm test` fails. */
export const needs = (...wanted: string[]): { skip: string | false } => {
  const missing = wanted.find(need => !has(need))
  return { skip: missing ? `needs ${missing}` : false }
}

/** The shells that this machine has, as commands. Each missing shell counts as a skipped test. */
export const installed = (...shells: string[]): string[][] => {
  const commands = shells.map(shell => shell.split(' '))
  for (const [program] of commands) if (!has(program!)) test(`the same in ${program}`, needs(program!))
  return commands.filter(([program]) => has(program!))
}
