import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Advice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { MANAGED } from '../../../lib/resources/files.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asWord, isPath } from '../../../lib/steps/answers.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf, listed } from '../../../lib/util/text.ts'
import { commandOf, parseConfig, unitLines } from '../config/formats.ts'
import { dataLosingIn, dataLosses, type Harm, openings, otherDirectories } from '../config/harms.ts'
import { STYLES } from '../config/styles.ts'
import { configFile, dataDirectory, environmentFile, UNIT, unitFile } from '../inventory/paths.ts'
import { conflictingSettings, passesSettings } from './conflicting-settings.ts'
import { intendedPhase } from './intended-phase.ts'
import { undoInInventory } from './moved-directory.ts'
import { differingKeys, readProcess } from './process.ts'
import type { Member } from './state.ts'

// What the next start of etcd would do with the files on the host. They may have been edited by hand.

/** The harmful keys in the member's file with settings. */
export const harmsOf = (member: Member): Harm[] => {
  const settings = member.hasManagedUnit ? member.settings : undefined
  if (!settings?.['name']) return []
  const input = { cluster: member.cluster, member, phase: intendedPhase(member) }
  return [...dataLosses(settings), ...otherDirectories(settings, input), ...openings(settings, input)]
}

/** A directory that the settings name instead of the inventory's, unless it is known to have no data. */
export const dataElsewhere = async (member: Member): Promise<string | undefined> => {
  const keys = harmsOf(member).map(({ key }) => key)
  const settings = member.settings ?? {}
  // etcd's defaults. A relative path starts at the unit's working directory.
  const data = resolve(
    dataDirectory(member.cluster, member),
    settings['data-dir'] || `${settings['name']}.etcd`,
  )
  const wal = resolve(dataDirectory(member.cluster, member), settings['wal-dir'] || `${data}/member/wal`)
  const paths = [keys.includes('data-dir') && `${data}/member`, keys.includes('wal-dir') && wal]
  for (const path of paths) if (path && (!isPath(path) || (await member.file(path)))) return asWord(path)
}

/** The lines of the unit that pass other settings to etcd than its style has. */
const foreignLines = ({ settingsTexts, style }: Member): string[] => {
  const unit = settingsTexts[unitFile] ?? ''
  const words = commandOf(unit).slice(1).join(' ')
  const isOwn = (line: string) =>
    line.startsWith('ExecStart=')
      ? style === 'flags' || words === (style === 'file' ? `--config-file ${configFile}` : '')
      : line === `EnvironmentFile=${environmentFile}`
  return unitLines(unit).filter(line => passesSettings(line) && !isOwn(line))
}

/** Why only a whole new file repairs the settings, as words that follow the member's name. */
export const uncheckableFile = (member: Member): string | undefined => {
  if (!member.hasManagedUnit) return
  const { path } = STYLES[member.style ?? 'file']
  const keys = harmsOf(member).map(({ key }) => key)
  const lines = foreignLines(member)
  if (lines.length && !member.hasUnverifiedChange)
    return `has ${listed(dataLosingIn(lines.join())) || 'settings of its own'} in ${unitFile}`
  if (keys.length && !member.settingsTexts[path]!.includes(MANAGED))
    return `has ${listed(keys)} in ${path}, which these runbooks did not write`
  if ((member.hasData || member.isActive) && !member.settings?.['name'] && !member.hasUnverifiedChange)
    return `has no valid settings in ${path}`
}

/** etcd runs with a hand-written file that lacks only the revocation lists. So a restart with it opens nothing. */
export const awaitsTakeover = async (member: Member): Promise<boolean> => {
  const { settingsTexts, style = 'file' } = member
  const keys = harmsOf(member).map(({ key }) => key)
  if (!keys.length || !keys.every(key => key.endsWith('-crl-file'))) return false
  if (settingsTexts[STYLES[style].path]!.includes(MANAGED) || foreignLines(member).length) return false
  const { settings: running, loaded } = (await readProcess(member)) ?? {}
  if (!running || differingKeys(running, member.settings!).length) return false
  // The flags omit some nested keys, and those of the first start.
  if (loaded && !isDeepStrictEqual(parseConfig(loaded), parseConfig(settingsTexts[configFile] ?? '')))
    return false
  return keys.every(key => !running[key])
}

/** systemd would still start etcd with the settings of a drop-in or a unit that has changed since. */
export const hasStaleUnit = async (member: Member): Promise<boolean> => {
  const { service, settingsTexts, style, hasManagedUnit, hasUnverifiedChange } = member
  if (service.NeedDaemonReload !== 'yes' || !hasManagedUnit || hasUnverifiedChange) return false
  const properties = 'ExecStart,Environment,EnvironmentFiles'
  const loaded = await member.output(sh`systemctl show -p ${properties} ${UNIT}`)
  return linesOf(loaded).some(line =>
    line.startsWith('ExecStart=')
      ? !line.includes(` argv[]=${commandOf(settingsTexts[unitFile] ?? '').join(' ')} ; `)
      : style !== 'file' &&
        /^Environment(=.*\bETCD_|Files=.)/.test(line) &&
        !line.startsWith(`EnvironmentFiles=${environmentFile} `),
  )
}

const UNCHECKED = 'its next start could fail, lose data or open a port'

const byHand = (member: Member): string => {
  const edits = harmsOf(member).map(({ key, right }) =>
    right === undefined ? `remove ${key}` : `set ${key} to ${asWord(right)}`,
  )
  const reload = member.style === 'flags' ? '. Then run systemctl daemon-reload there' : ''
  return `edit ${STYLES[member.style!].path} on ${member.name}: ${listed(edits)}${reload}`
}

/** An edit by hand also works while members are down, have split, or are in the middle of another runbook. */
const repairAdvice = (member: Member): Advice => {
  const { members, lists } = member.cluster
  const isWhole =
    lists.length < 2 &&
    lists.every(list => list.members.length === members.length) &&
    members.every(one => one.status && !one.operationMarker)
  const keys = harmsOf(member).map(({ key }) => key)
  // Other runbooks refuse a member whose data-dir differs.
  return !keys.length || (isWhole && !keys.includes('data-dir'))
    ? runbookCommand('04-cluster', '--limit', member.name)
    : byHand(member)
}

/** The part of `harmfulSettings` that only the operator can repair: a drop-in, or data in another directory. */
const unrepairableSettings = async (member: Member): Promise<Problem | undefined> => {
  if (!member.hasManagedUnit) return
  const [conflicts, elsewhere] = await Promise.all([conflictingSettings([member]), dataElsewhere(member)])
  if (!elsewhere || member.wouldChange(`file ${STYLES[member.style!].path}`))
    return conflicts.find(({ level }) => level === 'fail')
  const key = harmsOf(member).some(harm => harm.key === 'data-dir') ? 'data-dir' : 'wal-dir'
  return refused(`The settings of ${member.name} name the data in ${elsewhere}, but the inventory does not`, {
    kind: 'harmful-setting',
    because: 'one of the two directories may be outdated',
    next: undoInInventory(member, key) || [
      `stop etcd, and move the current data to the directory of the inventory. Then ${byHand(member)}. To start the member:`,
      runbookCommand('04-cluster', '--limit', member.name),
    ],
  })
}

/** For runs without quorum, which cannot send the operator to 04-cluster. They correct single keys, and write missing files. */
export const needsOperator = async (member: Member): Promise<Problem | undefined> => {
  const unrepairable = await unrepairableSettings(member)
  if (unrepairable || !member.hasManagedUnit) return unrepairable
  const { name, cluster, settingsTexts } = member

  const data = dataDirectory(cluster, member)
  const writable = unitLines(settingsTexts[unitFile]!).filter(line => line.startsWith('ReadWritePaths='))
  if (writable.length && !writable.some(line => line.split(/[= ]/).includes(data)))
    return refused(`The unit of ${name} does not let etcd write to ${data}`, {
      next: [
        member.hasProcess && onHost(member, `systemctl stop ${UNIT}`),
        runbookCommand('02-unit', '--limit', name),
      ],
    })

  const lines = foreignLines(member)
  const uncheckable = (lines.length || harmsOf(member).length) && uncheckableFile(member)
  if (!uncheckable) return
  const edit = lines.length ? `remove those settings from ${unitFile} on ${name}` : byHand(member)
  return refused(`${name} ${uncheckable}`, {
    because: UNCHECKED,
    output: lines.join('\n') || undefined,
    next: `${edit}. Then run the same command again`,
  })
}

/** The next start of etcd on this member could lose data or open a port, or has settings that cannot be checked. */
export const harmfulSettings = async (member: Member): Promise<Problem | undefined> => {
  if (!member.hasManagedUnit) return
  const { name, style = 'file' } = member
  const { path } = STYLES[style]
  const [unrepairable, isStale] = await Promise.all([unrepairableSettings(member), hasStaleUnit(member)])
  if (unrepairable) return unrepairable
  const refuse = (what: string, because: string, next = repairAdvice(member)) =>
    refused(`${name} ${what}`, { kind: 'harmful-setting', because, next })

  const isHarmless = await awaitsTakeover(member)
  const isRewritten = (file: string) => member.wouldChange(`file ${file}`)
  const harms = harmsOf(member)
  if (harms.length && !isHarmless && !isRewritten(path)) {
    const keys = harms.map(({ key, right }) => (right === undefined ? key : `a wrong ${key}`))
    return refuse(`has ${listed(keys)} in ${path}`, `with these settings, etcd ${harms[0]!.effect}`)
  }
  const uncheckable = !isHarmless && uncheckableFile(member)
  if (uncheckable && ![path, unitFile].some(isRewritten)) return refuse(uncheckable, UNCHECKED)
  if (isStale && !member.wouldChange(`unit ${UNIT}`))
    return refuse(
      `has a changed ${UNIT} that systemd has not loaded`,
      'etcd would start with settings that are no longer in the files',
      onHost(member, 'systemctl daemon-reload'),
    )
}
