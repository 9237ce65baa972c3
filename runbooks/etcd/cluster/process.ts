import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter, linesOf, listed, listedFew } from '../../../lib/util/text.ts'
import { BOOTSTRAP_ONLY, type Flags, wantedSettings } from '../config/etcd-yaml.ts'
import { canonical, commandOf, flagsOf, parseConfig, readFlags } from '../config/formats.ts'
import { STYLES } from '../config/styles.ts'
import { isFlag } from '../inventory/etcd-keys.ts'
import { configFile, loadedConfigFile, unitFile } from '../inventory/paths.ts'
import { intendedPhase } from './intended-phase.ts'
import { probeEtcd } from './open-ports.ts'
import { quotaIn } from './quota.ts'
import { inspectMember, type Member } from './state.ts'
import { variablesIn } from './unmanaged-process.ts'

// etcd reads its settings once. Its files, its unit and its binary may have changed since.

/** What the running etcd was started with. */
export type Process = {
  program: string
  /** Another file is now at the path of `program`. */
  isReplaced: boolean
  configFile?: string
  /** Undefined if etcd has read a configuration file, and its unit made no copy of that file. */
  settings?: Flags
  /** The text of that copy. */
  loaded?: string
}

/** Undefined if etcd does not run. @throws Problem exit 1 if the process cannot be read */
export const readProcess = async ({ output }: Host): Promise<Process | undefined> => {
  const answer = await output(sh`running_etcd ${loadedConfigFile}`)
  const command = linesAfter(answer, 'argument ')
  if (!command[0]) return
  const given = { ...variablesIn(linesAfter(answer, 'variable ')), ...readFlags(command) }
  const process = { program: command[0], isReplaced: linesOf(answer).includes('replaced') }
  // With a configuration file, etcd ignores flags and variables.
  if (!given['config-file']) return { ...process, settings: given }
  const loaded =
    (given['config-file'] === configFile && linesAfter(answer, 'loaded ').join('\n')) || undefined
  const config = loaded === undefined ? undefined : parseConfig(loaded)
  return { ...process, configFile: given['config-file'], settings: config && flagsOf(config), loaded }
}

export const differingKeys = (before: Flags, after: Flags): string[] =>
  Object.keys({ ...before, ...after }).filter(key => before[key] !== after[key] && !BOOTSTRAP_ONLY.test(key))

/** An unknown name may be a secret. */
const shown = (keys: string[]): string =>
  listedFew([...new Set(keys.map(key => (isFlag(key) ? key : 'an unknown key')))], 4)

/** For a process without a copy of its file: what its ports and its metrics show. */
const observedDifference = async (member: Member) => {
  const { open, unknown, skipsFsync } = await probeEtcd(member)
  const { status, settings } = member
  const usesTls = intendedPhase(member) === 'tls'
  if (usesTls && open.length) return `it accepts clients without a certificate at ${listed(open)}`
  if (status && skipsFsync) return 'it runs with unsafe-no-fsync'
  if (status && status.quota !== quotaIn(settings)) return 'it runs with another quota-backend-bytes'
  if (usesTls && unknown.length) return `it is unknown which clients it accepts at ${listed(unknown)}`
}

/** How the running etcd differs from the files of its next start. Undefined if it does not run, or has no valid files. */
export const differenceFromFiles = async (member: Member): Promise<string | undefined> => {
  const { isActive, hasManagedUnit, settings, settingsTexts, style } = member
  const process = isActive && hasManagedUnit && settings && (await readProcess(member))
  if (!process) return
  if (process.program !== commandOf(settingsTexts[unitFile]!)[0]) return `it runs ${asWord(process.program)}`
  if (process.isReplaced) return 'its binary was replaced after its start'
  if (process.configFile !== (style === 'file' ? configFile : undefined))
    return 'it runs with other arguments than its unit has'
  if (!process.settings) return member.isFrozen ? undefined : observedDifference(member)

  const keys = differingKeys(process.settings, settings)
  if (keys.length) return `it runs with other values of ${shown(keys)}`
  // Some nested keys have no flag.
  const [before, now] = [process.loaded, settingsTexts[configFile]].map(text => parseConfig(text ?? ''))
  if (style === 'file' && canonical(before ?? {}) !== canonical(now ?? {}))
    return 'it runs with other settings'
}

/** The files have a value that neither the running etcd nor the inventory has. For a restart that writes no settings. */
export const untestedEdit = async (member: Member): Promise<Problem | undefined> => {
  const { name, cluster, isActive, hasManagedUnit, hasUnverifiedChange, settings, style = 'file' } = member
  if (!isActive || !hasManagedUnit || hasUnverifiedChange || !settings) return
  const process = await readProcess(member)
  if (!process?.settings) return
  const wanted = flagsOf(wantedSettings({ cluster, member, phase: intendedPhase(member) }))
  const keys = differingKeys(process.settings, settings).filter(key => settings[key] !== wanted[key])
  if (!keys.length) return
  return refused(`${name} has an edit of ${shown(keys)} in ${STYLES[style].path}`, {
    because: 'etcd would start with a value that is not in the inventory, and that it has never run with',
    next: [
      'if you need that value, copy it to etcd.config in the inventory. Then apply the inventory:',
      runbookCommand('04-cluster'),
    ],
  })
}

/** A running member uses the binary, the unit and the settings that are on its disk. */
export const restartIfOutdated: Resource = async host => {
  const member = await inspectMember(host)
  // An unverified change has its own restart.
  const difference = !member.hasUnverifiedChange && (await differenceFromFiles(member))
  return difference ? { resource: 'service', how: `restart: ${difference}`, restarts: true } : undefined
}
