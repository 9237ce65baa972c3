import { isUtf8 } from 'node:buffer'
import { join } from 'node:path'
import { parseOptions } from '../../lib/cli/options.ts'
import { prompter } from '../../lib/cli/prompts.ts'
import { type Advice, interrupted, unreachable } from '../../lib/errors/problem.ts'
import type { Event } from '../../lib/output/events.ts'
import type { Connection, Request } from '../../lib/ssh/connection.ts'
import type { Result } from '../../lib/ssh/protocol.ts'
import { readError } from '../../lib/ssh/read-error.ts'
import { describeCall } from '../../lib/ssh/shell-functions.ts'
import type { Cluster } from '../../lib/steps/host.ts'
import { openRun } from '../../lib/steps/open-run.ts'
import { trackProgress } from '../../lib/steps/progress.ts'
import type { Runbook } from '../../lib/steps/run.ts'
import { memoize } from '../../lib/util/functions.ts'
import { type ClusterSpec, type HostSpec, hostsOf } from '../../runbooks/etcd/inventory/cluster.ts'
import { SHELL_FILES } from '../../runbooks/etcd/launcher/shell-files.ts'
import { followingAdvice } from './circles.ts'
import { QUOTA, simulateEtcd } from './etcd.ts'
import { fakeConnection } from './fake-hosts.ts'
import { FILE_FUNCTIONS, type Machine, put, type ShellFunctions } from './machine.ts'
import { runSpecOf, type TestSpec } from './run-spec.ts'
import { type Call, interpret, type Outcome } from './shell.ts'
import { changedSinceLoad, loadHaproxy, SYSTEM_COMMANDS, unitOn, WITHOUT_EFFECT } from './system.ts'
import { temporaryFolder } from './temporary-folder.ts'

const scratch = temporaryFolder()
let worlds = 0

export class Killed extends Error {}

const describe = memoize(command => describeCall({ files: SHELL_FILES, variables: {} }, command))

/** Simulated files are strings, also the binary files. */
const textOf = (bytes: Buffer) => bytes.toString(isUtf8(bytes) ? 'utf8' : 'latin1')

/** The longest key for a command. `timeout SECONDS` before it does not count. */
const find = (functions: ShellFunctions, words: string[]): { key: string; args: string[] } => {
  const [name, ...args] = words[0] === 'timeout' ? words.slice(2) : words
  const operands = [name, ...args.filter(word => !word.startsWith('-'))]
  const key = [3, 2, 1]
    .map(length => operands.slice(0, length).join(' '))
    .find(key => Object.hasOwn(functions, key))
  if (!key) throw new Error(`the simulation has no command ${words.join(' ')}`)
  return { key, args }
}

const asRunbook = (what: Runbook | Runbook[] | Runbook['script']): Runbook => {
  if ('script' in what) return what
  const chain = Array.isArray(what) ? what : []
  const includeAll: Runbook['script'] = async ({ include }) => {
    for (const runbook of chain) await include(runbook)
  }
  return {
    ...{ name: '99-test', number: '99', title: 'Test', summary: '', examples: [] },
    options: Object.assign({}, ...chain.map(({ options }) => options)),
    extraCommonOptions: ['allow-downtime', 'confirm-cluster'],
    script: Array.isArray(what) ? includeAll : what,
  }
}

/** Shell functions and answers that a test adds to the simulation. */
export type More = {
  /** Answers any query, such as `unit haproxy.service`. Undefined leaves it to the simulation. */
  query?: (host: HostSpec, query: string) => unknown
  testLogin?: (host: HostSpec) => ReturnType<Connection['testLogin']>
  sudoLogs?: Connection['sudoLogs']
  functions?: ShellFunctions
  /** The output of a script. Undefined leaves it to the simulation. */
  output?: (m: Machine, script: string, host: HostSpec) => string | undefined
  onEvent?: (event: Event) => void
  /** Wraps the connection to each reachable host. */
  network?: (connection: Connection) => Connection
}

/** Shell functions and answers that depend only on the machine. Unlike `More`, they also work on a copy of it. */
export type Model = {
  functions?: ShellFunctions
  query?: (host: HostSpec, query: string, m: Machine) => unknown
}

/**
 * Runs runbooks on simulated machines. After `killAfter` commands, the run throws `Killed`.
 * A refusal whose advice goes in a circle throws an AssertionError instead: see circles.ts.
 */
export const simulate = (cluster: ClusterSpec, more: More = {}, model: Model = {}): Hosts => {
  const w = simulateHosts(cluster, more, model)
  return { ...w, run: followingAdvice(w, cluster, more, own => simulateHosts(cluster, own, model)) }
}
export type Hosts = ReturnType<typeof simulateHosts>

const simulateHosts = (cluster: ClusterSpec, more: More, model: Model) => {
  const machines = new Map(
    hostsOf(cluster).map(({ machine }): [string, Machine] => [
      machine,
      { files: new Map(), runs: false, size: 10e6 },
    ]),
  )
  /** Replaces the default `backup.fetchTo`, so that no test writes into the repository or sees another test's cluster. */
  const fetchTo = join(scratch, String(worlds++))
  /** The commands that had an effect, or that waited: `etcd1: systemctl stop etcd.service`. */
  const log: string[] = []
  /** The scripts that changed a host, as a shell gets them. */
  const scripts: string[] = []
  const events: Event[] = []
  const asked: string[] = []
  /** The questions that --yes does not answer. */
  const askedByName: string[] = []
  /** The address of each login. */
  const logins: string[] = []
  let next: Advice
  let answering = () => {}
  const heard = (question: string) => {
    asked.push(question)
    answering()
  }
  /** The steps at which the operator answers --confirm with quit. */
  const quits = new Set<string>()
  let lastCommand = Number.POSITIVE_INFINITY
  /** Unreachable machines. */
  const off = new Set<string>()
  /** Members that crash before the next read. */
  const crashing = new Set<string>()
  /** The records of other runs that hold a lock, by the name of the host. */
  const lockedBy = new Map<string, string>()
  let needsLock = true
  let hasTerminal = true
  let sending = (_host: HostSpec, _request: Request) => {}
  let isFailing = (_host: HostSpec, _script: string) => false
  let forged: ((host: HostSpec, query: string, honest: unknown) => unknown) | undefined
  let opened = (_cluster: Cluster) => {}

  const of = (host: { machine: string }) => machines.get(host.machine)!
  const etcd = simulateEtcd(cluster, of)
  const { database } = etcd
  const counts = Object.assign(etcd.counts, { probes: 0, commands: 0 })
  const functions = {
    ...WITHOUT_EFFECT,
    ...FILE_FUNCTIONS,
    ...SYSTEM_COMMANDS,
    ...etcd.functions,
    ...model.functions,
    ...more.functions,
  }

  const answer = (machine: string, question: string): unknown => {
    if (question.includes('undefined'))
      throw new Error(`made from an answer that was not there yet: ${question}`)
    const m = machines.get(machine)!
    const self = cluster.members.find(member => member.machine === machine)
    const [, kind, about = ''] = /^(\w+) (.*)$/s.exec(question) ?? []
    if (kind === 'file') return m.files.get(about)
    if (question === 'text /proc/mounts' && !m.files.has(about)) return '/dev/sda / ext4 rw'
    if (kind === 'text') return m.files.get(about)?.text
    if (kind === 'unit') return unitOn(m, about)
    const [, path] = /^ignore_missing base64 -w 0 (\S+)$/.exec(about) ?? []
    if (path) return m.files.has(path) ? btoa(m.files.get(path)!.text!) : undefined
    const [, searched, part] = /^test -f (\S+) && grep -qaF -e '?(.*?)'? \1$/.exec(about) ?? []
    if (searched) return m.files.get(searched)?.text?.includes(part!) ? '' : undefined
    const own = more.output?.(m, about, self!)
    if (own !== undefined) return own
    if (about.includes('for manifest in')) return ''
    if (about.startsWith('free_space'))
      return `Avail${`\n${Math.ceil((m.free ?? 1e12) / 1024)} 0 0 /`.repeat(5)}`
    const [, table, account] = /^getent (passwd|group) -- (\S+)/.exec(about) ?? []
    if (table) return m.files.has(`${table === 'group' ? 'group' : 'user'} ${account}`) ? account : undefined
    if (about.startsWith('command -v apt-get')) return '/usr/bin/apt-get'
    if (about.startsWith('haproxy_backends') && unitOn(m, 'haproxy.service').ActiveState === 'active')
      return [...about.matchAll(/ '?([\w.-]+)\//g)].map(([, name]) => `${name} UP`).join('\n')
    if (about.startsWith('read_through')) return ''
    if (about.startsWith('newer_than_worker')) return changedSinceLoad(m).join('\n')
    if (about.includes('/BEGIN CERTIFICATE/,'))
      return m.files.get(about.split(' ')[3]!)?.text?.replace(/(?<=END CERTIFICATE-----).*/s, '')
    if (about.startsWith('ip -o route'))
      return `${about.split(' ')[4]} dev eth0 src ${machine.split(':')[0]} uid 0`
    return etcd.output(m, about, self)
  }

  const perform = async (host: HostSpec, { text, files, changes }: Request): Promise<Result> => {
    scripts.push(text)
    const given = forged?.(host, `change ${text}`, undefined) as Partial<Result> | undefined
    if (given) {
      changes!.onExit(given.code ?? 0)
      return { code: 0, stdout: '', stderr: '', ...given }
    }
    const printed = { stdout: '', stderr: '' }
    const uploadAt = (word = '') => files.get(word.replace('$SESSION/', ''))

    const call = async ({ words: all, from, to }: Call): Promise<Outcome> => {
      const words = all.filter(word => !uploadAt(word) && word !== 'retry_if_locked')
      const { key, args } = find(functions, words[0] === 'with_steady_sync' ? words.slice(2) : words)
      if (!Object.hasOwn(WITHOUT_EFFECT, key)) {
        if (counts.commands >= lastCommand) throw new Killed()
        counts.commands++
        log.push(`${host.name}: ${words.join(' ')}`)
      }
      const [input = '', ...inputs] = [...all, from].flatMap(word => uploadAt(word) ?? []).map(textOf)
      const result = await functions[key]!(of(host), args, host, input, ...inputs)
      if (/^systemctl (start|reload)/.test(key) && args.includes('haproxy.service')) loadHaproxy(of(host))
      if (key === 'systemctl enable' && args.includes('--now'))
        await call({ words: ['systemctl', 'start', ...args.slice(1)] })
      if (result === 124 || result === 110) return { code: result, exits: true }
      if (typeof result === 'string') {
        printed.stderr = [printed.stderr, result].filter(Boolean).join('\n')
        return { code: 1, exits: key === 'die' }
      }
      const { stdout = '' } = Object(result)
      if (!to) printed.stdout += stdout
      else if (stdout) put(of(host), to, [], { text: stdout })
      return { code: 0, stdout }
    }
    const code = await interpret(changes!.commands, call, changes!.onExit)
    return { code, ...printed }
  }

  const connector = async (host: HostSpec): Promise<Connection> => {
    logins.push(host.address)
    if (off.has(host.machine) || !machines.has(host.machine))
      return fakeConnection(host, unreachable(`${host.machine} is off`))
    const connection = fakeConnection(host, query => {
      if (query.startsWith('output ') && isFailing(host, query.slice('output '.length)))
        return readError(host, query, 'Input/output error')
      const honest =
        more.query?.(host, query) ?? model.query?.(host, query, of(host)) ?? answer(host.machine, query)
      return forged ? forged(host, query, honest) : honest
    })
    let isLocked = false
    const unlock = () => {
      isLocked = false
    }
    const { network = one => one } = more
    return network({
      ...connection,
      lock: async () => {
        isLocked = !lockedBy.has(host.name)
        return lockedBy.get(host.name)
      },
      unlock,
      // A lock ends with its session.
      logInAgain: async () => unlock(),
      describe,
      sudoLogs: more.sudoLogs,
      testLogin: async () => more.testLogin?.(host),
      run: async request => {
        sending(host, request)
        if (!request.changes) return connection.run(request)
        if (needsLock && !isLocked && host.role !== 'node')
          throw new Error(`${host.name} is changed without its lock`)
        return perform(host, request)
      },
      query: queries => {
        counts.probes++
        for (const member of cluster.members) if (crashing.delete(member.name)) of(member).runs = false
        return connection.query(queries)
      },
    })
  }

  const withFetchTo = (inventory: ClusterSpec): ClusterSpec => {
    const isDefault = ['', join(process.cwd(), 'backups', inventory.name)].includes(inventory.backup.fetchTo)
    return isDefault ? { ...inventory, backup: { ...inventory.backup, fetchTo } } : inventory
  }

  /** Runs a runbook, a chain or a script with these arguments, without `prepare`. Returns the number of changes. */
  const run = async (
    what: Runbook | Runbook[] | Runbook['script'],
    words: string[] = [],
    inventory: TestSpec = cluster,
    checkpoint: (after: string) => void = () => {},
  ): Promise<number> => {
    const runbook = asRunbook(what)
    const spec = runSpecOf(withFetchTo(inventory))
    const emit = (event: Event) => {
      events.push(event)
      more.onEvent?.(event)
    }
    const answered = async (question: string) => heard(question)
    const before = async (title: string) => {
      answering()
      if (quits.has(title)) throw interrupted(`Stopped before “${title}”`)
    }
    const typed = (question: string) => {
      askedByName.push(question)
      return answered(question)
    }
    const prompts = { ...prompter(parseOptions([]), spec.name), agree: answered, typed, before }
    const terminal = {
      options: parseOptions(words, runbook),
      emit,
      prompts,
      interrupts: { checkpoint, busy: () => {} },
    }
    if (!hasTerminal) terminal.prompts = prompter(terminal.options, spec.name, emit, null) as typeof prompts
    needsLock = !terminal.options.dryRun
    const progress = trackProgress(emit)
    const session = await openRun(runbook, spec, connector, terminal, progress)
    opened(session.cluster)
    next = await session.start()
    return progress.totals.changed
  }
  return {
    run,
    /** The advice at the end of the last successful run. */
    next: () => next,
    fetchTo,
    withFetchTo,
    database,
    off,
    machines,
    log,
    scripts,
    events,
    asked,
    askedByName,
    logins,
    lockedBy,
    counts,
    killAfter: (commands: number) => {
      lastCommand = counts.commands + commands
    },
    /** Returns a function that sets the machines and etcd back to this moment, and empties the log. Local files stay. */
    savepoint: () => {
      const saved = structuredClone({ machines, database })
      return () => {
        for (const [name, m] of structuredClone(saved.machines)) machines.set(name, m)
        Object.assign(database, saved.database)
        log.length = scripts.length = events.length = asked.length = askedByName.length = 0
      }
    },
    quitAt: (title: string) => void quits.add(title),
    /** Runs while a question is open. */
    onAsked: (happens: () => void) => {
      answering = happens
    },
    /** From now on, only options answer questions. */
    closeTerminal: () => {
      hasTerminal = false
    },
    /** Runs before each script is sent. */
    onRequest: (happens: typeof sending) => {
      sending = happens
    },
    /** Makes these scripts of `host.output` and `host.test` fail. */
    failReads: (which: typeof isFailing) => {
      isFailing = which
    },
    /** Runs when the hosts of a run are connected. */
    onOpen: (happens: typeof opened) => {
      opened = happens
    },
    isForging: () => forged !== undefined,
    /** Replaces the answers to all queries. A `Result` for the query `change SCRIPT` replaces that script. */
    forge: (how: typeof forged) => {
      forged = how
    },
    switchOff: (name: string) => void off.add(name),
    switchOn: (name: string) => void off.delete(name),
    crash: (name: string) => void crashing.add(name),
    write: (name: string, path: string, text: string, mode?: string) =>
      put(of(hostsOf(cluster).find(host => host.name === name)!), path, mode ? [mode] : [], {
        text,
        sha256: 'other',
      }),
    /** Its disk is exchanged for an empty one. */
    wipe: (name: string) => {
      const m = of(cluster.members.find(member => member.name === name)!)
      m.files.clear()
      m.runs = false
    },
    fill: () => {
      Object.assign(database, { used: QUOTA, alarm: true })
      for (const m of machines.values()) m.size = QUOTA
    },
    /** Everything that is on the machines. */
    state: () =>
      JSON.stringify(
        [...machines].map(([name, { files, kept, runs, loaded }]) => [
          name,
          [...files].sort(),
          [...(kept ?? [])],
          runs,
          loaded?.replace(/\.bootstrap-\w+/, ''),
        ]),
      ),
  }
}
