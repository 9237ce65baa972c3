import { readdirSync, readFileSync } from 'node:fs'
import { isNpx } from '../../../lib/cli/argv.ts'
import { type Options, optionMeant } from '../../../lib/cli/options.ts'
import { usage } from '../../../lib/errors/problem.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { zxPath } from './command-name.ts'

/** npm has settings with these names too. They count only on its command line. */
const NPM_SETTINGS = ['json', 'version', 'ca']

/** The latest command lines of npm, newest first. npm hides its options from `ps`, but logs them: see npm-logging(7). */
const loggedCommands = (): string[] => {
  const folder = process.env.npm_config_logs_dir || `${process.env.npm_config_cache}/_logs`
  const files = attempt(() => readdirSync(folder).sort().reverse()) ?? []
  return files.flatMap(
    file => attempt(() => /verbose argv .*/.exec(readFileSync(`${folder}/${file}`, 'utf8'))) ?? [],
  )
}

/** The options of npm's own command line. Its variables can also come from an .npmrc, where yes=false is usual. */
const typedOptions = ({ name }: Runbook): string[] => {
  const { npm_config_yes: yes, npm_lifecycle_script: script = '', npm_lifecycle_event: event } = process.env
  const startsRunbook = new RegExp(`(zx|etcd-runbooks)($|\\S* ${RegExp.escape(name)}\\b)`).test(script)
  if (!(isNpx() || startsRunbook || script.includes(`${name}.ts`))) return []
  const lines = loggedCommands()
  const words =
    event === 'npx'
      ? [
          [`${name}.ts`, `"${name}"`],
          ['"zx"', '"etcd-runbooks"'],
        ]
      : [[`"${event}"`]]
  const [own] = words.flatMap(forms => lines.filter(line => forms.some(form => line.includes(form))))
  if (!own) return yes === '' ? ['no-yes'] : []
  return own.split('"--"')[0]!.match(/(?<="--)[\w-]+/g) ?? []
}

/**
 * In `npm run apply --dry-run` and `npx --dry-run zx`, npm keeps the option, and only sets a variable.
 * @throws Problem exit 2
 */
export const refuseOptionsOfNpm = (runbook: Runbook, options: Options<string>): void => {
  const { env } = process
  if (!env.npm_command) return
  const typed = typedOptions(runbook)
  const taken = Object.entries(env).flatMap(([variable, value]) => {
    const name = /^npm_config_(.+)/.exec(variable)?.[1]?.replaceAll('_', '-') ?? ''
    const option = value && optionMeant(name, runbook)
    // `npx --yes` answers a question of npx. The runbook still asks its own.
    if (!option || option === 'yes' || (option === 'dry-run' && options.dryRun)) return []
    return !NPM_SETTINGS.includes(option) || typed.includes(name) ? `--${name}` : []
  })
  const hasTakenN = env.npm_config_yes !== undefined && typed.includes('no-yes')
  if (hasTakenN && !options.dryRun && !runbook.readOnly) taken.push('-n')
  const [option] = taken
  if (option)
    throw usage(`npm has taken ${option}, so the runbook would ignore it`, {
      because:
        option === '-n'
          ? 'npm reads -n and --no as yes=false. If npm writes no log, that line in an .npmrc counts too'
          : undefined,
      next: isNpx()
        ? 'write all options after the script, as in “npx zx SCRIPT --dry-run”'
        : 'write -- before the options, as in “npm run NAME -- --dry-run”. Or start the runbook without npm',
    })
  const descriptor = Math.max(options.sudoPasswordFd ?? 0, options.pkiPassphraseFd ?? 0)
  if (isNpx() && descriptor > 2)
    throw usage(`npx does not pass file descriptor ${descriptor} to the runbook`, {
      next: ['replace npx and the word after it with:', command`${zxPath()}`],
    })
}
