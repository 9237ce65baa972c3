import { basename } from 'node:path'
import { PERMANENT, paste, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { simpleCommands } from '../../../lib/ssh/commands.ts'
import type { ScriptCheck } from '../../../lib/steps/command-log.ts'
import { UNIT } from '../inventory/paths.ts'

// Catches a slip in an own runbook. It is not a sandbox: a shell variable or a script on the host hides a command.

/** What can precede a program: a keyword, a variable, or a wrapper with its options, its user or its lock file. */
const PREFIX =
  /^(if|then|elif|else|while|until|do|[!{]|\w+=.*|(.*\/)?(sudo|env|exec|time|nice|nohup|setsid|timeout|systemd-run|xargs)|-.*|\d+[sm]?|root|etcd|.*lock)$/

const STOP = '(stop|kill|freeze|force-reload|[a-z-]*restart)'
const ETCD = String.raw`etcd(\.service|\.?\*)?`
const POWER = '(reboot|soft-reboot|kexec|poweroff|halt)'

/** Each word of a command ends with a space. */
const STOPPING = [
  `systemctl (.* )?${STOP} (.* )?${ETCD} `,
  `systemctl (?=.*--now )(.* )?(disable|mask) (.* )?${ETCD} `,
  `(service |invoke-rc.d )?etcd ${STOP} `,
  '(pkill|killall) (?!-0 )(.*[ /])?etcd ',
  `(systemctl (-\\S+ )*)?${POWER} `,
  `systemctl (start|isolate) ${POWER}.target `,
  'shutdown (?!-c |-k |--show )',
  '(tel)?init [06] ',
].map(pattern => new RegExp(`^${pattern}`))

const printsPidOfEtcd = (words: string[]) =>
  [/\b(pidof|pgrep|MainPID)\b/, /\betcd(?![\w-])/].every(pattern => pattern.test(words.join(' ')))

/** Whether a script has a plain command that stops or restarts etcd, or its machine. */
export const stopsEtcd = (script: string): boolean =>
  simpleCommands(script).some((words, _, all) => {
    const [path = '', ...rest] = words.slice(words.findIndex(word => !PREFIX.test(word)))
    const program = basename(path)
    if (/^((ba|da)?sh|su|eval)$/.test(program)) return rest.some(stopsEtcd)
    if (program === 'kill') return rest[0] !== '-0' && all.some(printsPidOfEtcd)
    return STOPPING.some(pattern => pattern.test(`${[program, ...rest].join(' ')} `))
  })

/** Allows such a command on a member only in a rolling restart of etcd. Even one stop is too many if another member is down. */
export const plainRestart: ScriptCheck = (host, script, restartedUnit) => {
  const member = host.cluster.members.find(({ machine }) => machine === host.machine)
  if (!member || restartedUnit === UNIT || !stopsEtcd(script)) return
  return refused(`Your runbook would stop etcd on ${member.name} without a check of quorum`, {
    kind: PERMANENT,
    command: script,
    because: 'a plain command does not wait until the other members are healthy',
    state: 'this command did not run',
    next: [
      'start your function with `async run => {`. To restart one member at a time, replace the whole loop or step with:',
      paste('await run.restartEtcd()'),
      'To reboot the machines:',
      runbookCommand('18-reboot'),
      'This check catches a slip, and is not a sandbox: see docs/own-runbook.md.',
    ],
  })
}
