import { hash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { $ } from 'zx'
import { usage } from '../../lib/errors/problem.ts'
import { attempt } from '../../lib/util/functions.ts'
import { CACHE, ROOT } from '../lab/paths.ts'
import { type Result, textOf } from './bats.ts'

// All bats files take hours. So a file that has passed does not run again while all that it can read is the same.

/** No bats file reads these, apart from itself and the files that it includes. */
const UNREAD = /\t(test\/e2e\/[^/]+\.bats|test\/unit\/.*|docs\/results\.md)$/

type Places = { root?: string; cache?: string }

/** Returns a function that runs a bats file, or returns its earlier result. @throws Problem exit 2 for uncommitted changes */
export async function resumable(etcdVersion: string, { root = ROOT, cache = `${CACHE}/bats` }: Places = {}) {
  const git = $({ cwd: root, quiet: true, nothrow: true })
  const cleanTree = async () =>
    !(await git`git status --porcelain`).stdout && (await git`git ls-tree -r HEAD`).stdout
  const tree = await cleanTree()
  if (!tree)
    throw usage('The count of all bats files is for one commit, but this directory differs from its commit', {
      next: 'commit your changes. To try them first, run one file: npm test -- e2e/FILE.bats',
    })
  const code = tree.split('\n').filter(line => !UNREAD.test(line))
  const textWithIncludes = (file: string): string =>
    textOf(`${root}/test/e2e/${file}`).replace(/^include (\S+)/gm, (_, other) => textWithIncludes(other))
  mkdirSync(cache, { recursive: true })

  return async (file: string, run: () => Promise<Result>): Promise<Result> => {
    const path = `${cache}/${hash('sha256', JSON.stringify([etcdVersion, code, file, textWithIncludes(file)]))}.json`
    const earlier = attempt((): Result => JSON.parse(textOf(path)))
    if (earlier) return { ...earlier, notes: ['from an earlier run', ...earlier.notes] }
    const result = await run()
    // A file that was skipped as a whole runs as soon as its program is installed.
    if (result.passed && !result.failed && (await cleanTree()) === tree)
      writeFileSync(path, JSON.stringify(result))
    return result
  }
}
