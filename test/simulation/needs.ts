import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { memoize } from '../../lib/util/functions.ts'
import { ROOT } from '../lab/paths.ts'

const PROBES: Record<string, string> = {
  // Root in a container may be unable to mount.
  root: 'unshare --mount true',
  // The tests' own wrapper is always on PATH.
  ssh: 'ssh -V',
  lab: '[ -z "$(sh test/lab/why-no-lab.sh)" ]',
}

const has = memoize(
  (need: string) => spawnSync('sh', ['-c', PROBES[need] ?? `command -v ${need}`], { cwd: ROOT }).status === 0,
)

/** The options of a test that needs `root`, the `lab` or these programs. Where the lab can run, `npm test` allows no skip. */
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
