import { basename } from 'node:path'
import { PERMANENT, paste, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { simpleCommands } from '../../../lib/ssh/commands.ts'
import type { ScriptCheck } from '../../../lib/steps/command-log.ts'
import { names } from '../../../lib/util/text.ts'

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

/** Allows such a command on a member only in a step that changes no other member. */
export const plainRestart: ScriptCheck = (host, script, changing) => {
  const members = host.cluster.members.filter(({ machine }) =>
    [host, ...(changing ?? [])].some(one => one.machine === machine),
  )
  if (!members.some(({ machine }) => machine === host.machine) || !stopsEtcd(script)) return
  if (members.length === 1 && changing?.some(({ machine }) => machine === host.machine)) return
  return refused(`Your runbook would stop etcd on ${names(members)} without a check of quorum`, {
    kind: PERMANENT,
    command: script,
    because: changing
      ? 'a change runs on all its hosts at the same time'
      : 'host.$ must only read, because it also runs in a dry run',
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
