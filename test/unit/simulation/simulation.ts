import { join } from 'node:path'
import { parseOptions } from '../../../lib/cli/options.ts'
import { prompter } from '../../../lib/cli/prompts.ts'
import { unreachable } from '../../../lib/errors/problem.ts'
import type { Event } from '../../../lib/output/events.ts'
import type { Connection, Request } from '../../../lib/ssh/connection.ts'
import type { Result } from '../../../lib/ssh/protocol.ts'
import { trackProgress } from '../../../lib/steps/progress.ts'
import { openRun, type Runbook } from '../../../lib/steps/run.ts'
import { type ClusterSpec, type HostSpec, hostsOf } from '../../../runbooks/etcd/inventory/cluster.ts'
import { QUOTA, simulateEtcd } from './etcd.ts'
import { commandsIn, fakeConnection } from './fake-hosts.ts'
import { FILE_FUNCTIONS, type Machine, put, type ShellFunctions } from './machine.ts'
import { temporaryFolder } from './temporary-folder.ts'

const scratch = temporaryFolder()
let worlds = 0

export class Killed extends Error {}

const asRunbook = (what: Runbook | Runbook[] | Runbook['script']): Runbook => {
  if ('script' in what) return what
  const chain = Array.isArray(what) ? what : []
  const includeAll: Runbook['script'] = async ({ include }) => {
    for (const runbook of chain) await include(runbook)
  }
  return {
    ...{ name: '99-test', number: '99', title: 'Test', summary: '', about: '', examples: [] },
    options: Object.assign({}, ...chain.map(({ options }) => options)),
    takes: ['allow-downtime', 'confirm-cluster'],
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
}

/** Runs runbooks on simulated machines. After `killAfter` commands, the run throws `Killed`. */
export const simulate = (cluster: ClusterSpec, more: More = {}) => {
  const machines = new Map(
    hostsOf(cluster).map(({ machine }): [string, Machine] => [
      machine,
      { files: new Map(), runs: false, size: 10e6 },
    ]),
  )
  /** Replaces the default `backup.fetchTo`, so that no test writes into the repository or sees another test's cluster. */
  const fetchTo = join(scratch, String(worlds++))
  const log: string[] = []
  /** The scripts that changed a host, as a shell gets them. */
  const scripts: string[] = []
  const events: Event[] = []
  const asked: string[] = []
  let answering = () => {}
  const heard = (question: string) => {
    asked.push(question)
    answering()
  }
  /** Steps that the operator leaves out. */
  const skipped = new Set<string>()
  let lastCommand = Number.POSITIVE_INFINITY
  /** Unreachable machines. */
  const off = new Set<string>()
  /** Members that crash before the next read. */
  const crashing = new Set<string>()

  const of = (host: { machine: string }) => machines.get(host.machine)!
  const etcd = simulateEtcd(cluster, of)
  const { database } = etcd
  const counts = Object.assign(etcd.counts, { probes: 0, commands: 0 })
  const functions = { ...FILE_FUNCTIONS, ...etcd.functions, ...more.functions }

  const answer = (machine: string, question: string): unknown => {
    if (question.includes('undefined'))
      throw new Error(`made from an answer that was not there yet: ${question}`)
    const m = machines.get(machine)!
    const self = cluster.members.find(member => member.machine === machine)
    const [, kind, about = ''] = /^(\w+) (.*)$/s.exec(question) ?? []
    if (kind === 'file') return m.files.get(about)
    if (question === 'text /proc/mounts') return '/dev/sda / ext4 rw'
    if (kind === 'text') return m.files.get(about)?.text
    if (kind === 'unit')
      return {
        ActiveState: m.runs ? 'active' : 'inactive',
        MainPID: m.runs ? '7' : '0',
        UnitFileState: m.files.has(`enabled ${about}`) ? 'enabled' : '',
        ...(!m.runs && m.whileDown),
      }
    const [, path] = /^base64 -w 0 (\S+)$/.exec(about) ?? []
    if (path) return m.files.has(path) ? btoa(m.files.get(path)!.text!) : undefined
    const own = more.output?.(m, about, self!)
    if (own !== undefined) return own
    if (about.startsWith('free_space'))
      return `Avail${`\n${Math.ceil((m.free ?? 1e12) / 1024)} 0 0 /`.repeat(5)}`
    if (about.startsWith('getent')) return m.files.has(`user ${about.split(' ')[3]}`) ? 'etcd' : undefined
    if (about.startsWith('ip -o route'))
      return `${about.split(' ').at(-1)} dev eth0 src ${machine.split(':')[0]} uid 0`
    return etcd.output(m, about, self)
  }

  const perform = async (host: HostSpec, request: Request): Promise<Result> => {
    scripts.push(request.text)
    for (const { name, words, uploads } of commandsIn(request)) {
      if (counts.commands >= lastCommand) throw new Killed()
      counts.commands++
      log.push(`${host.name}: ${[name, ...words].join(' ')}`)
      if (!functions[name]) throw new Error(`the simulation has no command ${name}`)
      const failure = await functions[name](of(host), words, host, uploads[0] ?? '', ...uploads.slice(1))
      if (failure === 124 || failure === 110) return { code: failure, stdout: '', stderr: '' }
      if (typeof failure === 'string') return { code: 1, stdout: '', stderr: failure }
    }
    return { code: 0, stdout: '', stderr: '' }
  }

  const connector = async (host: HostSpec): Promise<Connection> => {
    if (off.has(host.machine) || !machines.has(host.machine))
      return fakeConnection(host, unreachable(`${host.machine} is off`))
    const connection = fakeConnection(host, query => more.query?.(host, query) ?? answer(host.machine, query))
    return {
      ...connection,
      sudoLogs: more.sudoLogs,
      testLogin: async () => more.testLogin?.(host),
      run: request => (request.changes ? perform(host, request) : connection.run(request)),
      query: queries => {
        counts.probes++
        for (const member of cluster.members) if (crashing.delete(member.name)) of(member).runs = false
        return connection.query(queries)
      },
    }
  }

  /** Runs a runbook, a chain or a script with these arguments, without `prepare`. Returns the number of changes. */
  const run = async (
    what: Runbook | Runbook[] | Runbook['script'],
    words: string[] = [],
    inventory = cluster,
    checkpoint: (after: string) => void = () => {},
  ): Promise<number> => {
    const runbook = asRunbook(what)
    const isDefault = ['', join(process.cwd(), 'backups', inventory.name)].includes(inventory.backup.fetchTo)
    const spec = isDefault ? { ...inventory, backup: { ...inventory.backup, fetchTo } } : inventory
    const emit = (event: Event) => void events.push(event)
    const answered = async (question: string) => heard(question)
    const before = async (title: string) => {
      answering()
      return !skipped.has(title)
    }
    const prompts = { ...prompter(parseOptions([]), spec.name), agree: answered, typed: answered, before }
    const terminal = {
      options: parseOptions(words, runbook),
      emit,
      prompts,
      interrupts: { checkpoint, busy: () => {} },
    }
    const progress = trackProgress(emit)
    await (await openRun(runbook, spec, connector, terminal, progress)).start()
    return progress.totals.changed
  }
  return {
    run,
    fetchTo,
    database,
    machines,
    log,
    scripts,
    events,
    asked,
    counts,
    killAfter: (commands: number) => {
      lastCommand = counts.commands + commands
    },
    skip: (title: string) => void skipped.add(title),
    /** Runs while a question is open. */
    onAsked: (happens: () => void) => {
      answering = happens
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
