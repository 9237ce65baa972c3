import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isMain, wordsAfter } from '../../../lib/cli/argv.ts'
import type { Name, Options } from '../../../lib/cli/options.ts'
import { stopIf } from '../../../lib/errors/problem.ts'
import { reachable } from '../../../lib/steps/host.ts'
import type { Definition, Run, Runbook } from '../../../lib/steps/run.ts'
import { plantedFiles } from '../cluster/directories.ts'
import { inspect } from '../cluster/state.ts'
import { unfinishedMove } from '../cluster/unfinished-move.ts'
import { unfinishedRestore } from '../cluster/unfinished-restore.ts'

type EtcdDefinition<Declared extends string> = Definition<Declared> & {
  /**
   * While an interrupted runbook has not finished replacing a member's data, every other runbook refuses to start.
   * `refuse` also refuses if it was this runbook. `ignore` is for options that touch no member.
   */
  ifUnfinished?: (options: Options<NoInfer<Name<Declared>>>) => 'refuse' | 'ignore' | undefined
  /** Fills the cache of facts in the round trip of the first check. */
  prefetch?: (run: Run) => Promise<unknown>
}

/** Defines a runbook. It runs if its file is the script that was started, and not if another runbook imports it. */
export const runbook = <Declared extends string = never, Variables = never>(
  { url }: { url: string },
  definition: EtcdDefinition<Declared>,
  script: (run: Run<NoInfer<Name<Declared>>>, variables?: Variables) => Promise<unknown>,
): Runbook<Variables> => {
  const name = basename(fileURLToPath(url), '.ts')

  const guarded: Runbook<Variables>['script'] = async (run, variables) => {
    const rule = definition.readOnly ? 'ignore' : definition.ifUnfinished?.(run.options)
    if (rule !== 'ignore') {
      const planted = stopIf(reachable(run.cluster.members).map(plantedFiles))
      const [state] = await Promise.all([inspect(run.cluster), planted, definition.prefetch?.(run)])
      await stopIf(unfinishedRestore(state, rule === 'refuse' ? undefined : run.name))
      if (!run.isIncluded) await stopIf(unfinishedMove(state, run.name))
      // Only the purpose of all.ts covers everything that its parts do.
      if (name !== 'all') await stopIf(definition.includes?.map(part => part.unrelatedChange?.(run)))
    }
    return script(run, variables)
  }

  const defined = {
    ...definition,
    name,
    number: name.match(/^\d+/)?.[0] ?? '',
    script: guarded,
  } as Runbook<Variables>
  // The import also delays the start until the rest of the runbook's file is evaluated.
  if (isMain(url))
    void import('./main.ts').then(async ({ main }) => {
      process.exitCode = await main(defined, wordsAfter(url))
    })
  return defined
}
