import { realpathSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import type { Commit } from '../../../lib/output/events.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import { runLocally } from '../../../lib/util/local.ts'
import { CHECKOUT, IS_PACKAGE } from './checkout.ts'

/** Without the lock on the index, a run cannot make the operator's own git command fail. */
const STATUS =
  '--no-optional-locks --literal-pathspecs status --porcelain=v2 --branch --no-ahead-behind -uall --ignored'

/**
 * The checked-out commit, and whether it has this file and these paths next to it as they are now.
 * Undefined if the file is not in a repository, or if git fails.
 */
export const commitOf = (file: string, neighbours: string[] = []): Commit | undefined => {
  const path = attempt(() => realpathSync(file))
  if (!path) return
  const words = ['-c', 'status.relativePaths', '-c', 'core.quotePath=false', ...STATUS.split(' '), '--']
  const { ok, stdout } = runLocally('git', '-C', dirname(path), words, basename(path), neighbours)
  if (!ok) return
  // See “Porcelain Format Version 2” in git-status(1): `#` is a header, `?` is untracked, and `!` is ignored.
  const lines = stdout.trimEnd().split('\n')
  const [, id] = /^# branch\.oid (\w+)$/m.exec(stdout) ?? []
  if (!id || ['?', '!'].some(sign => lines.includes(`${sign} ${basename(path)}`)))
    return { state: 'untracked' }
  return { id, state: lines.some(line => !/^[#!]/.test(line)) ? 'modified' : 'clean' }
}

const PACKAGE = `${CHECKOUT}package.json`

/** The commits of the runbooks and of an inventory file. All clusters of a run share the two calls of git. */
export const commitsOf = memoize(inventory => ({
  // Around a package, git would find the team's repository.
  runbooks: IS_PACKAGE ? undefined : commitOf(PACKAGE, ['package-lock.json', 'bin', 'lib', 'runbooks']),
  inventory: commitOf(inventory),
}))
