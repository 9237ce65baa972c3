import { join } from 'node:path'
import { parseOptions } from '../../lib/cli/options.ts'
import { trackProgress } from '../../lib/core/progress.ts'
import { openRun, type Runbook } from '../../lib/core/run.ts'
import { unreachable } from '../../lib/errors/problem.ts'
import type { HostSpec } from '../../lib/inventory/cluster.ts'
import { type ClusterSpec, hostsOf } from '../../lib/inventory/cluster.ts'
import * as paths from '../../lib/inventory/paths.ts'
import type { Event } from '../../lib/output/events.ts'
import type { File } from '../../lib/ssh/batch.ts'
import type { Connection, Request } from '../../lib/ssh/connection.ts'
import type { Result } from '../../lib/ssh/protocol.ts'
import { sha256 } from '../../lib/system/files.ts'
import { commandsIn, fakeConnection } from './fake-hosts.ts'
import { temporaryFolder } from './temporary-folder.ts'

type Entry = File & { text?: string }
export type Machine = {
  files: Map<string, Entry>
  kept?: Map<string, Entry | undefined>
  runs: boolean
  /** Properties of etcd.service while it is not active. */
  whileDown?: Record<string, string>
  loaded?: string
  /** Of the program that its unit names. */
  version?: string
  /** Of its database. */
  size: number
}

const QUOTA = 2e9
const KEPT = '/var/lib/etcd-runbooks/kept/etcd.service/.paths'
const directory: Entry = {
  type: 'directory',
  mode: '0700',
  owner: 'root',
  group: 'root',
  size: 0,
  modified: 0,
}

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
    ...{ name: '99-test', number: '99', title: 'Test', about: '', examples: [] },
    options: Object.assign({}, ...chain.map(({ options }) => options)),
    takes: ['allow-downtime', 'confirm-cluster'],
    script: Array.isArray(what) ? includeAll : what,
  }
}

/** What a subject's own shell functions and questions come to. */
export type More = {
  /** Answers any query, such as `unit haproxy.service`. Undefined leaves it to the simulation. */
  query?: (host: HostSpec, query: string) => unknown
  testLogin?: (host: HostSpec) => ReturnType<Connection['testLogin']>
  functions?: Record<
    string,
    (m: Machine, words: string[], host: HostSpec, input: string, ...more: string[]) => unknown
  >
  /** What a script prints; undefined for those that are not its own. */
  output?: (m: Machine, script: string, host: ClusterSpec['members'][number]) => string | undefined
}

/** A cluster's machines with files, users, and an etcd of sorts on members. After `killAfter` commands the controller dies. */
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
  const events: Event[] = []
  const asked: string[] = []
  let answering = () => {}
  const heard = (question: string) => {
    asked.push(question)
    answering()
  }
  /** Steps that the operator leaves out. */
  const skipped = new Set<string>()
  const counts = { probes: 0, commands: 0, leastUp: cluster.members.length }
  const database = { used: 9e6, overhead: 0, compacted: 0, alarm: false }
  let leader = cluster.members[0]!.name
  let lastCommand = Number.POSITIVE_INFINITY
  /** Who runs but has lost its leader, and for how many more probes. */
  const lost = new Map<string, number>()
  /** Machines that nobody reaches. */
  const off = new Set<string>()
  /** Who will be down by the next probe. */
  const crashing = new Set<string>()

  const of = (host: { machine: string }) => machines.get(host.machine)!
  const data = (host: ClusterSpec['members'][number]) => `${paths.dataDirectory(cluster, host)}/member`
  const up = () => cluster.members.filter(member => of(member).runs)
  const hasQuorum = () => up().length > cluster.members.length / 2
  const hasFormed = () =>
    cluster.members.every(
      member =>
        of(member).files.has(data(member)) && !of(member).files.has(paths.bootstrapMarker(cluster, member)),
    )
  const put = (m: Machine, path: string, attributes: string[], entry: Partial<Entry> = {}) => {
    const [mode = '0644', owner = 'root', group = 'root'] = attributes
    m.files.set(path, { ...directory, type: 'file', mode, owner, group, ...entry })
  }
  const settingsOf = (m: Machine) => m.files.get(paths.configFile)?.text
  const idOf = (host: { name: string }) =>
    String(cluster.members.findIndex(({ name }) => name === host.name) + 1)
  const start = (m: Machine, host: HostSpec) => {
    put(m, data(host), [], { type: 'directory' })
    put(m, paths.walFilesDirectory(cluster, host), [], { type: 'directory' })
    put(m, paths.startedLink, [], { type: 'link', modified: 1 })
    m.loaded = settingsOf(m)
    m.version = /\/etcd\/([\d.]+)\/etcd /.exec(m.files.get(paths.unitFile)?.text ?? '')?.[1]
    m.runs = !m.loaded?.includes('nonsense')
  }

  /** The shell functions, as far as a simulation needs them; they return what went wrong. */
  const functions: NonNullable<More['functions']> = {
    make_directory: (m, [path, ...rest]) => put(m, path!, rest, { type: 'directory' }),
    put_file: (m, [path, mode, owner, group, sha256], _, text) =>
      put(m, path!, [mode!, owner!, group!], { text, sha256 }),
    put_pair: (m, [path, , mode, owner, group, form], _, certificate, key = '') => {
      const secret = form === 'joined' ? 'tls.pem' : 'tls.key'
      const texts = { 'tls.crt': certificate, [secret]: form === 'joined' ? certificate + key : key }
      const sums = Object.entries(texts).map(([name, text]) => {
        put(m, `${path}/${name}`, name === secret ? [mode!, owner!, group!] : [], {
          text,
          sha256: sha256(text),
        })
        return `${sha256(text)}  ${name}\n`
      })
      put(m, `${path}/.sums`, [], { text: sums.join('') })
    },
    make_user: (m, [name]) => put(m, `user ${name}`, []),
    set_attributes: (m, [path, ...rest]) => put(m, path!, rest, m.files.get(path!)),
    put_link: (m, [path, target]) => put(m, path!, [], { type: 'link', target }),
    install_release: (m, [directory]) => {
      const programs = ['etcd', 'etcdctl', 'etcdutl']
      for (const name of programs) put(m, `${directory}/${name}`, ['0755'])
      put(m, `${directory}/.manifest`, [], { text: programs.map(name => `${name} 0 0 sum`).join('\n') })
    },
    start_unit: (m, _, host) => start(m, host),
    keep_before: () => {},
    checked_by: () => {},
    enable_unit: (m, [name]) => put(m, `enabled ${name}`, []),
    reload_units: () => {},
    mark_bootstrap: (m, [path, text]) => put(m, path!, [], { text }),
    remove_file: (m, [path]) => void m.files.delete(path!),
    keep_old: (m, [, ...all]) => {
      m.kept ??= new Map(all.map(path => [path, m.files.get(path)]))
      m.files.set(KEPT, directory)
    },
    roll_back: m => {
      for (const [path, file] of m.kept ?? []) file ? m.files.set(path, file) : m.files.delete(path)
    },
    forget_old: m => {
      m.kept = undefined
      m.files.delete(KEPT)
    },
    start_or_restart: (m, _, host) => start(m, host),
    restart_unit: (m, _, host) => {
      m.runs = false
      if (hasFormed()) counts.leastUp = Math.min(counts.leastUp, up().length)
      if (leader === host.name) leader = up()[0]?.name ?? leader
      start(m, host)
    },
    refuse: () => 'it took too long',
    wait_ready: m => (m.runs ? undefined : 'etcd.service does not stay up: nonsense'),
    until_ok: async () => {
      // Others are on their way.
      for (let turn = 0; turn < 9 && !hasQuorum(); turn++) await new Promise(setImmediate)
      return hasQuorum() ? undefined : 'no quorum'
    },
    must_print: (_, words) => {
      if (!hasQuorum()) return 'no quorum'
      return database.alarm && words.includes('put') ? 'mvcc: database space exceeded' : undefined
    },
    etcdctl: (m, words) => {
      if (words.includes('defrag')) m.size = database.used + database.overhead
      if (words.includes('move-leader')) leader = cluster.members[Number(words.at(-1)) - 1]!.name
      if (words.includes('compact')) Object.assign(database, { used: 1e6, compacted: 7 })
      if (words.includes('disarm')) database.alarm = false
    },
    ...more.functions,
  }

  const answer = (machine: string, question: string): unknown => {
    if (question.includes('undefined'))
      throw new Error(`made from an answer that was not there yet: ${question}`)
    const m = machines.get(machine)!
    const self = cluster.members.find(member => member.machine === machine)
    const [, kind, about = ''] = /^(\w+) (.*)$/s.exec(question) ?? []
    if (kind === 'file') return m.files.get(about)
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
    if (about.startsWith('getent')) return m.files.has(`user ${about.split(' ').at(-1)}`) ? 'etcd' : undefined
    if (about.startsWith('probe_commit') && !(m.runs && hasQuorum())) return m.runs ? 'stalled' : 'unknown'
    if (/alarm|^probe_commit/.test(about)) return database.alarm ? 'memberID:1 alarm:NOSPACE' : ''
    if (about.startsWith('ip -o route'))
      return `${about.split(' ').at(-1)} dev eth0 src ${machine.split(':')[0]} uid 0`
    if (!self) return undefined
    const hasLeader = m.runs && hasQuorum() && !((lost.get(self.name) ?? 0) > 0)
    if (!about.startsWith('member_status') || !hasLeader) return undefined
    const links = up().filter(member => member !== self)
    const list = JSON.stringify({
      header: { cluster_id: '7' },
      members: cluster.members.map(host => ({
        ID: idOf(host),
        name: host.name,
        peerURLs: [`http://${host.peerAddress}:2380`],
        clientURLs: ['here'],
      })),
    })
    return [
      `id ${idOf(self)}`,
      `version ${m.version ?? '3.6.17'}`,
      'hasLeader 1',
      `isLeader ${leader === self.name ? 1 : 0}`,
      `size ${m.size}`,
      `used ${database.used}`,
      `quota ${/^quota-backend-bytes: (\d+)/m.exec(m.loaded ?? '')?.[1] ?? QUOTA}`,
      'revision 7',
      `compacted ${database.compacted}`,
      ...links.map(host => `link ${idOf(host)}`),
      leader === self.name ? list : '',
    ].join('\n')
  }

  const perform = async (host: HostSpec, request: Request): Promise<Result> => {
    if (!request.changes) {
      const stdout = answer(host.machine, `output ${request.text}`) as string | undefined
      return { code: stdout === undefined ? 1 : 0, stdout: stdout ?? '', stderr: '' }
    }
    for (const { name, words, uploads } of commandsIn(request)) {
      if (counts.commands >= lastCommand) throw new Killed()
      counts.commands++
      log.push(`${host.name}: ${[name, ...words].join(' ')}`)
      if (!functions[name]) throw new Error(`the simulation has no command ${name}`)
      const failure = await functions[name](of(host), words, host, uploads[0] ?? '', ...uploads.slice(1))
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
      testLogin: async () => more.testLogin?.(host),
      run: request => perform(host, request),
      query: queries => {
        counts.probes++
        if (lost.has(host.name)) lost.set(host.name, lost.get(host.name)! - 1)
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
    const prompts = { agree: answered, typed: answered, before }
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
    events,
    asked,
    counts,
    killAfter: (commands: number) => {
      lastCommand = counts.commands + commands
    },
    loseLeader: (name: string, probes: number) => void lost.set(name, probes),
    skip: (title: string) => void skipped.add(title),
    /** What happens while the operator thinks. */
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
