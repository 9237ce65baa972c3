import { type Problem, refused, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asWord, isPath } from '../../../lib/steps/answers.ts'
import { onAll, reachable } from '../../../lib/steps/host.ts'
import { listed } from '../../../lib/util/text.ts'
import { execWords, readEnvironment, unitLines } from '../config/formats.ts'
import { dataLosingIn } from '../config/harms.ts'
import { UNIT } from '../inventory/paths.ts'
import type { Member } from './state.ts'

/** Prints the variables that systemd passes to every service, and the drop-ins of etcd.service. */
const OVERRIDES = `systemctl show -p Environment || [ ! -d /run/systemd/system ] || exit
for top in /etc/systemd/system /run/systemd/system /usr/local/lib/systemd/system /usr/lib/systemd/system; do
  for file in "$top/${UNIT}.d"/*.conf "$top/service.d"/*.conf; do
    [ ! -f "$file" ] || { printf '\\n== %s\\n' "$file"; cat "$file"; } || exit
  done
done`

/** Whether a line of a unit can give etcd a setting. */
export const passesSettings = (line: string): boolean =>
  /^(ExecStart=|EnvironmentFile=.|(Pass)?Environment=.*\bETCD_)/.test(line)
/** Lines that keep etcd's log out of `journalctl -u etcd` (systemd.exec(5)). */
const HIDES_LOG =
  /^(Standard(Output|Error)=(null|file:|append:|truncate:)|LogNamespace=.|LogLevelMax=(?!info|debug|[67]|$))/

const overridesIn = (output = '') => {
  const [environment = '', ...dropIns] = output.split(/^== /m)
  return [
    ...dropIns.flatMap(dropIn => {
      const [where = '', ...text] = dropIn.split('\n')
      return unitLines(text.join('\n')).map(line => ({ where: asWord(where), line }))
    }),
    ...execWords(environment.trim().replace(/^Environment=/, ''))
      .filter(variable => variable.startsWith('ETCD_'))
      .map(variable => ({ where: 'the environment of systemd itself', line: `Environment=${variable}` })),
  ]
}

/** The settings that can lose data in a line, or in the environment file that it names. */
const dataLosingAt = async (member: Member, line: string): Promise<string[]> => {
  const [, path] = /^EnvironmentFile=-?(.*)/.exec(line) ?? []
  const variables = isPath(path) ? readEnvironment((await member.text(path)) ?? '') : {}
  return dataLosingIn([line, ...Object.keys(variables)].join())
}

const conflictsOn = async (member: Member) => {
  const { name, address, cluster, unmanaged, output } = member
  const lines = overridesIn(await output(OVERRIDES))
  const overrides = await Promise.all(
    lines
      .filter(({ line }) => passesSettings(line))
      .map(async one => ({ ...one, losing: await dataLosingAt(member, one.line) })),
  )
  // With a configuration file, etcd ignores all variables.
  const ignoresVariables =
    cluster.etcd.style === 'file' && (!member.hasManagedUnit || member.style === 'file')
  const conflicts = overrides.filter(({ line }) => !ignoresVariables || line.startsWith('ExecStart='))
  const harmful = conflicts.find(({ losing }) => losing.length)
  if (harmful && !unmanaged)
    return refused(`${name} gets ${listed(harmful.losing)} from ${harmful.where}`, {
      kind: 'harmful-setting',
      host: `${name} (${address})`,
      output: harmful.line,
      because: 'such a setting can lose acknowledged writes',
      next: [
        `remove the ${harmful.line.split('=')[0]} lines from ${harmful.where}. Then load the unit again:`,
        onHost(member, 'systemctl daemon-reload'),
      ],
    })
  if (conflicts[0])
    return refused(`${name} has conflicting settings in ${conflicts[0].where}`, {
      host: `${name} (${address})`,
      output: conflicts.map(({ where, line }) => `${where}: ${line}`).join('\n'),
      because: conflicts[0].line.startsWith('ExecStart=')
        ? 'that line replaces the managed command line'
        : 'etcd reads these variables too, and does not start if a setting is both a flag and a variable',
      // Without that line, an unmanaged etcd could restart with another data directory.
      next: unmanaged
        ? [
            'copy that line into the unit before you remove it, then run the same command again:',
            onHost(member, `systemctl edit --full ${UNIT}`, { tty: true }),
          ]
        : conflicts[0].line.startsWith('ExecStart=')
          ? `remove ${conflicts[0].where}, or its ExecStart lines. Put any flags that you need into etcd.config in the inventory. Then run the same command again`
          : 'move that setting to etcd.config in the inventory, then run the same command again',
    })
  const hiddenLog = lines
    .filter(({ line }) => HIDES_LOG.test(line))
    .map(({ where, line }) =>
      warning(`${name}: “${line}” in ${where} can hide etcd's errors from the runbooks`, {
        next: 'remove that line. To also log to a file, see docs/inventory.md',
      }),
    )
  const newOwners = lines
    .filter(({ line }) => /^Exec\w+=.*\bchown\b/.test(line) && line.includes(cluster.etcd.dataBase))
    .map(({ where }) =>
      warning(`${name}: a chown in ${where} can take the marker files next to the data from root`, {
        next: 'remove that line. The runbooks set the owner of the data',
      }),
    )
  if (unmanaged) return [...hiddenLog, ...newOwners]
  const ignored = overrides.map(({ where, line, losing }) =>
    warning(`${name}: etcd ignores “${line}” in ${where}, because it has a configuration file`, {
      kind: losing.length ? 'harmful-setting' : undefined,
      next: losing.length
        ? `remove that line: ${listed(losing)} can lose acknowledged writes`
        : 'move that setting to etcd.config in the inventory',
    }),
  )
  return [...ignored, ...hiddenLog, ...newOwners]
}

/** systemd passes settings to etcd that are not in the inventory. Ignored settings, a hidden log and a chown are only warnings. */
export const conflictingSettings = async (members: Member[]): Promise<Problem[]> =>
  (await onAll(reachable(members), conflictsOn)).flat()
