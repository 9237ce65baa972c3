import { join, relative } from 'node:path'
import { failed, refused } from '../../../lib/errors/problem.ts'
import { unifiedDiff } from '../../../lib/output/diff.ts'
import { MANAGED, requireHeader } from '../../../lib/resources/files.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { replaceFile } from '../../../lib/util/durable.ts'
import { makeUntracked } from '../../../lib/util/untracked.ts'

/** A step that writes local files, given by name, if they differ. The folder is managed if one of them has the header. */
export const ensureLocalFiles = async (
  run: Run,
  title: string,
  folder: string,
  texts: Record<string, string>,
) => {
  const shown = relative(run.cluster.inventory.directory, folder)
  requireHeader(shown, Object.values(texts).join())
  const before = (name: string) => textOf(join(folder, name))
  const changed = Object.entries(texts).filter(([name, text]) => before(name) !== text)
  const existing = Object.keys(texts).flatMap(name => before(name) ?? [])
  if (changed.some(([name]) => before(name)) && !existing.some(text => text.includes(MANAGED)))
    throw refused(`${shown} has files that these runbooks did not write`, { next: 'move them away' })
  const notes = changed.map(([name, text]) => {
    const old = before(name)
    const change = old === undefined ? { how: 'create' } : { how: 'update', diff: unifiedDiff(old, text) }
    return { host: 'here', what: `file ${shown}/${name}`, ...change }
  })
  const write = () => {
    try {
      makeUntracked(folder, 0o755)
      for (const [name, text] of changed) replaceFile(join(folder, name), text, 0o644)
    } catch (error) {
      throw failed(`${folder} cannot be written`, {
        because: (error as Error).message,
        next: 'fix the cause, then run the same command again',
      })
    }
  }
  if (changed.length) await run.changeLocally(title, write, { notes })
}
