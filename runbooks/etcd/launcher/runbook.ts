import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isMain, wordsAfter } from '../../../lib/cli/argv.ts'
import type { Definition, Runbook } from '../../../lib/steps/run.ts'

/** Defines a runbook. It runs if its file is the script that was started, and not if another runbook imports it. */
export const runbook = <Variables = never>(
  { url }: { url: string },
  definition: Definition,
  script: Runbook<Variables>['script'],
): Runbook<Variables> => {
  const name = basename(fileURLToPath(url), '.ts')
  const defined = { ...definition, name, number: name.match(/^\d+/)?.[0] ?? '', script }
  // The import also delays the start until the rest of the runbook's file is evaluated.
  if (isMain(url))
    void import('./main.ts').then(async ({ main }) => {
      process.exitCode = await main(defined, wordsAfter(url))
    })
  return defined
}
