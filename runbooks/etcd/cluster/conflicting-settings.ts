import { type Problem, refused, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import { onAll, reachable } from '../../../lib/steps/host.ts'
import { execWords, unitLines } from '../config/formats.ts'
import { UNIT } from '../inventory/paths.ts'
import type { Member } from './state.ts'

/** Prints the variables that systemd passes to every service, and the drop-ins of etcd.service. */
const OVERRIDES = `systemctl show -p Environment || [ ! -d /run/systemd/system ] || read_failed systemctl
for file in /etc/systemd/system/${UNIT}.d/*.conf /run/systemd/system/${UNIT}.d/*.conf \\
  /usr/lib/systemd/system/${UNIT}.d/*.conf /etc/systemd/system/service.d/*.conf; do
  [ ! -f "$file" ] || { printf '== %s\\n' "$file"; cat "$file"; } || read_failed cat
done`

const SETTING = /^(ExecStart=|EnvironmentFile=.|(Pass)?Environment=.*\bETCD_)/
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

const conflictsOn = async (member: Member) => {
  const { name, address, cluster, unmanaged, output } = member
  const lines = overridesIn(await output(OVERRIDES))
  const overrides = lines.filter(({ line }) => SETTING.test(line))
  // With a configuration file, etcd ignores all variables.
  const conflicts = overrides.filter(
    ({ line }) => cluster.etcd.style !== 'file' || line.startsWith('ExecStart='),
  )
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
  const ignored = overrides.map(({ where, line }) =>
    warning(`${name}: etcd ignores “${line}” in ${where}, because it has a configuration file`, {
      next: 'move that setting to etcd.config in the inventory',
    }),
  )
  return [...ignored, ...hiddenLog, ...newOwners]
}

/** systemd passes settings to etcd that are not in the inventory. Ignored settings, a hidden log and a chown are only warnings. */
export const conflictingSettings = async (members: Member[]): Promise<Problem[]> =>
  (await onAll(reachable(members), conflictsOn)).flat()
