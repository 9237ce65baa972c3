import { dirname } from 'node:path'
import { sha256 } from '../../lib/resources/files.ts'
import { wordsOf } from '../../lib/ssh/commands.ts'
import { type Machine, put, type ShellFunctions } from './machine.ts'

// The programs of clients on simulated machines. patroni.ts has what Patroni does in etcd.

type Program = {
  name: string
  user: string
  command: string[]
  /** More lines of `describe_programs`. */
  more?: string[]
  /** It crashes again after each start. */
  keepsCrashing?: boolean
  /** The texts of all files at its last start. */
  loaded?: Record<string, string | undefined>
}

export type ClientMachine = Machine & {
  /** By unit. */
  programs?: Record<string, Program>
  /** The programs fail unless the certificates and settings are these. */
  worksOnlyWith?: string
  isFull?: boolean
  /** What the check of a service prints before it fails. */
  checkError?: string
  /** The names at which an etcd answers, and their addresses. */
  openHosts?: Record<string, string>
}

export const UNITS = {
  billing: 'billing.service',
  apiserver: 'kube-apiserver.service',
  patroni: 'patroni@17-main.service',
  vipManager: 'vip-manager@17-main.service',
}

export const writeFile = (m: Machine, path: string, text: string, ...attributes: string[]) =>
  put(m, path, attributes, { text, size: text.length, sha256: sha256(text) })

export const isActive = (m: Machine, unit: string) => m.files.has(`active ${unit}`)

const textsOn = ({ files }: Machine) =>
  Object.fromEntries(
    [...files].flatMap(([path, { text }]) =>
      /^\/etc\/(billing|kubernetes|patroni)\/|\/etcd-runbooks\/nodes\//.test(path) ? [[path, text]] : [],
    ),
  )
const sumOf = (m: Machine) => JSON.stringify(Object.entries(textsOn(m)).sort())

export const startProgram = (m: ClientMachine, unit: string) => {
  const program = m.programs![unit]!
  program.loaded = textsOn(m)
  if (program.keepsCrashing) return
  put(m, `active ${unit}`, [])
  setState(m, unit, { ActiveExitTimestampMonotonic: '0' })
}

/** Replaces all that systemd knows about the last run of a unit. */
const setState = (m: Machine, unit: string, state: Record<string, string>) => {
  const { MainPID = '', User = '', DynamicUser = 'no' } = m.properties![unit]!
  const always = { LoadState: 'loaded', MainPID, User, DynamicUser, InactiveExitTimestampMonotonic: '10' }
  m.properties![unit] = { ...always, ...state }
}

/** The process has exited at the time `exited`, and the unit was active until 20. */
const endUnit = (m: ClientMachine, unit: string, exited: number, state: Record<string, string>) => {
  m.files.delete(`active ${unit}`)
  m.programs![unit]!.keepsCrashing = false
  const times = { ActiveExitTimestampMonotonic: '20', ExecMainExitTimestampMonotonic: String(exited) }
  setState(m, unit, { Result: 'exit-code', ExecMainStatus: '1', ...times, ...state })
}

/** The unit has crashed, and systemd does not start it again. A restart repairs it. */
export const failUnit = (m: ClientMachine, unit = UNITS.billing) =>
  endUnit(m, unit, 19, { ActiveState: 'failed', SubState: 'failed' })

/** The unit crashes after each start, also with new files. `isUp`: each read finds it between two crashes. */
export const crashUnit = (m: ClientMachine, unit = UNITS.billing, { isUp = false } = {}) => {
  if (isUp) setState(m, unit, { NRestarts: '3', Result: 'success' })
  else endUnit(m, unit, 19, { NRestarts: '3', ActiveState: 'activating', SubState: 'auto-restart' })
  m.programs![unit]!.keepsCrashing = true
}

/** `systemctl stop`. `asFailed`: the process exits with 143, so systemd shows the unit as failed. */
export const stopUnit = (m: ClientMachine, unit = UNITS.billing, { asFailed = false } = {}) =>
  endUnit(m, unit, 21, asFailed ? { ActiveState: 'failed', ExecMainStatus: '143' } : { Result: 'success' })

/** The unit is installed and enabled, but has not run yet. */
export const neverStartUnit = (m: ClientMachine, unit = UNITS.billing) =>
  endUnit(m, unit, 0, { Result: 'success', InactiveExitTimestampMonotonic: '0' })

/** The unit stays up, but the checks on this machine fail, with old and new files. */
export const failCheck = (m: ClientMachine, checkError = 'curl: (7) Failed to connect') =>
  Object.assign(m, { checkError })

/** From now on, the programs of this machine fail with any new file. */
export const rejectNewFiles = (m: ClientMachine) => {
  m.worksOnlyWith = sumOf(m)
}
/** The programs of this machine fail with old and new files. */
export const breakAnyway = (m: ClientMachine) => Object.assign(m, { worksOnlyWith: 'nothing' })
export const rejection = (m: ClientMachine) =>
  m.worksOnlyWith && m.worksOnlyWith !== sumOf(m) ? 'the program fails' : undefined

/** Installs and starts a unit. */
export const addProgram = (m: ClientMachine, unit: string, program: Program) => {
  const MainPID = String(100 + Object.keys(m.programs ?? {}).length)
  m.programs = { ...m.programs, [unit]: program }
  m.properties = { ...m.properties, [unit]: { LoadState: 'loaded', MainPID, User: program.user } }
  put(m, `user ${program.user}`, [])
  put(m, `enabled ${unit}`, [])
  startProgram(m, unit)
}

export const addBilling = (m: Machine) =>
  addProgram(m, UNITS.billing, { name: 'billing', user: 'billing', command: ['/usr/bin/billing'] })

/** A kube-apiserver with kubeadm's paths. */
export const addApiserver = (m: Machine, members: string[], ...flags: string[]) => {
  const files = {
    'etcd-cafile': 'etcd/ca.crt',
    'etcd-certfile': 'apiserver-etcd-client.crt',
    'etcd-keyfile': 'apiserver-etcd-client.key',
    'client-ca-file': 'ca.crt',
  }
  for (const name of Object.values(files)) writeFile(m, `/etc/kubernetes/pki/${name}`, 'old')
  const command = [
    '/usr/local/bin/kube-apiserver',
    `--etcd-servers=${members.map(address => `https://${address}:2379`)}`,
    ...Object.entries(files).map(([flag, name]) => `--${flag}=/etc/kubernetes/pki/${name}`),
    ...flags,
  ]
  addProgram(m, UNITS.apiserver, { name: 'kube-apiserver', user: 'root', command })
}

const running = (m: ClientMachine) =>
  Object.entries(m.programs ?? {}).flatMap(([unit, program]) =>
    isActive(m, unit) ? { ...program, unit, pid: m.properties![unit]!['MainPID'] } : [],
  )

/** The answer of `run_probes` for one command line. */
const probeOutput = (m: ClientMachine, line: string, number: number) => {
  const [name, unit] = line.split(' ')
  const error =
    name === 'stays_up' ? m.programs![unit!]!.keepsCrashing && 'crash' : (m.checkError ?? rejection(m))
  return error ? `${number} exit 1\n${number} line ${error}` : `${number} exit 0`
}

/** The output of a script that reads a node. */
export const nodeOutput = (m: ClientMachine, script: string): string | undefined => {
  const [name, ...words] = script.replace(/^ignore_missing /, '').split(' ')
  if (name === 'run_probes')
    return wordsOf(script)!
      .slice(1)
      .map((line, at) => probeOutput(m, line, at))
      .join('\n')
  if (name === 'is_young') return ''
  if (script.startsWith("stat -c '%u %g'")) return '1000 1000'
  if (script.startsWith('id -un -- ')) return 'billing'
  const [, properties, unit] = /^systemctl show -p (\S+) -- (\S+)$/.exec(script) ?? []
  if (unit && m.programs?.[unit])
    return properties!
      .split(',')
      .map(property => `${property}=${m.properties![unit]![property] ?? ''}`)
      .join('\n')
  const [, pattern] = /^systemctl show --all .* '(\S+)\*\.service'$/.exec(script) ?? []
  if (pattern)
    return Object.entries(m.programs ?? {})
      .filter(([unit]) => unit.startsWith(pattern))
      .map(([unit, { user, command, more = [] }]) =>
        [
          ...[`Id=${unit}`, `UnitFileState=${m.files.has(`enabled ${unit}`) ? 'enabled' : 'disabled'}`],
          ...[`ActiveState=${m.properties![unit]!['ActiveState'] ?? 'inactive'}`, `User=${user}`],
          ...[`ExecStart={ argv[]=${command.join(' ')} ; pid=0 }`, ...more],
        ].join('\n'),
      )
      .join('\n\n')
  if (name === 'describe_programs')
    return running(m)
      .filter(program => program.name === words[0])
      .flatMap(({ pid, user, unit, command, more = [] }) => [
        ...[`process ${pid} ${user} ${user}`, `Id=${unit}`, `ExecStart={ argv[]=${command.join(' ')} }`],
        ...[...more, 'KillMode=process', ...command.map(word => `argument ${word}`)],
      ])
      .join('\n')
  if (name === 'named_files')
    return running(m)
      .filter(program => program.name.startsWith('kube'))
      .flatMap(({ name, command }) =>
        command.flatMap(word =>
          /^--[\w-]+=\//.test(word) ? `${name} ${word.slice(2).replace('=', ' ')}` : [],
        ),
      )
      .join('\n')
  if (name === 'newer_than_process') {
    const { loaded = {} } = running(m).find(({ pid }) => pid === words[0]) ?? {}
    return words.filter((path, at) => at > 0 && m.files.get(path)?.text !== loaded[path]).join('\n')
  }
  if (name === 'addresses_if_open') return m.openHosts?.[words[0]!] ? `open\n${m.openHosts[words[0]!]}` : ''
  if (name === 'write_obstacle') return m.isFull ? 'full' : ''
  if (name === 'sees_directory') return ''
  if (script.includes('readyz_status')) return rejection(m) ? '500' : '200'
  if (script.startsWith('readlink -m -- ')) return m.files.get(words[2]!)?.target ?? words[2]
  if (script.startsWith('id -gn -- '))
    return words[2] === 'root' || m.files.has(`user ${words[2]}`) ? words[2] : undefined
  if (name === 'find' && script.includes('*.yml'))
    return [...m.files.keys()].filter(path => dirname(path) === words[1] && /\.ya?ml$/.test(path)).join('\n')
}

export const NODE_FUNCTIONS: ShellFunctions = {
  ...Object.fromEntries(
    Object.values(UNITS).map(unit => [`systemctl restart ${unit}`, (m: Machine) => startProgram(m, unit)]),
  ),
  wait_settled: () => {},
  can_read: () => {},
  backdate_as: () => {},
  remove_with_copies: (m, [, path]) => {
    for (const name of [path!, `${path}.before`]) m.files.delete(name)
  },
  wait_stable: (m: ClientMachine, [unit]) =>
    m.programs?.[unit!]?.keepsCrashing ? `${unit} does not stay up` : rejection(m),
  retry_for: (m: ClientMachine) => m.checkError ?? rejection(m),
}
