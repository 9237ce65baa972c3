import { type Options, optionMeant } from '../../../lib/cli/options.ts'
import { usage } from '../../../lib/errors/problem.ts'
import type { Runbook } from '../../../lib/steps/run.ts'

/** npm has settings with these names too. */
const NPM_SETTINGS = ['yes', 'json', 'version', 'ca']

/**
 * In `npm run apply --dry-run` and `npx --dry-run zx`, npm keeps the option, and only sets a variable.
 * @throws Problem exit 2
 */
export const refuseOptionsOfNpm = (runbook: Runbook, options: Options<string>): void => {
  const { env } = process
  if (!env.npm_command) return
  const taken = Object.entries(env).flatMap(([variable, value]) => {
    const name = /^npm_config_(.+)/.exec(variable)?.[1]?.replaceAll('_', '-') ?? ''
    const option = value && optionMeant(name, runbook)
    return option && !NPM_SETTINGS.includes(option) && !(option === 'dry-run' && options.dryRun)
      ? `--${name}`
      : []
  })
  // npm turns -n into yes=false, which is also a usual setting for npx. So it counts only in a script for this runbook.
  const script = env.npm_command.startsWith('run') ? (env.npm_lifecycle_script ?? '') : ''
  const isOwnScript = script.endsWith('zx') || script.includes(`runbooks/${runbook.name}.ts`)
  if (isOwnScript && env.npm_config_yes === '' && !options.dryRun && !runbook.readOnly) taken.push('-n')
  const [option] = taken
  if (!option) return
  throw usage(`npm has taken ${option}, so the runbook would ignore it`, {
    because:
      option === '-n' ? 'npm reads -n as yes=false. That line in an .npmrc has the same effect' : undefined,
    next: 'write -- before the options, as in “npm run NAME -- --dry-run”. Or start the runbook without npm',
  })
}
