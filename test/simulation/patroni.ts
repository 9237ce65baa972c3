import { attempt, memoize } from '../../lib/util/functions.ts'
import { parseYaml } from '../../runbooks/etcd/config/formats.ts'
import type { Machine, ShellFunctions } from './machine.ts'
import {
  addProgram,
  type ClientMachine,
  isActive,
  rejection,
  startProgram,
  UNITS,
  writeFile,
} from './nodes.ts'
import { patroniAnswer } from './patroni-keys.ts'

// One Patroni cluster with Debian's names, and its keys in etcd. Each node runs its loop after each command.

export const PREFIX = '/service/main/'
export const PATRONI_FILE = '/etc/patroni/config.yml'
export const VIP_FILE = '/etc/patroni/17-main.vip'
const DATA = '/var/lib/postgresql/17/main'
const [PID_FILE, DYNAMIC] = [`${DATA}/postmaster.pid`, `${DATA}/patroni.dynamic.json`]

export type PatroniMachine = ClientMachine & {
  patroni: {
    name: string
    address: string
    lease: number
    /** The address that its PostgreSQL streams from. */
    upstream?: string
    /** Its loop does not run, but its keys have not expired yet. */
    hangs?: boolean
    /** The virtual IP that it has now. */
    virtualIp?: string
  }
}

type Key = { value: string; revision: number; lease?: number }
type Login = { username?: string; password?: string }

const settingsIn = memoize(parseYaml)
const decode = (literal: string) => Buffer.from(literal.replace(/\\x|"/g, ''), 'hex').toString()

/** `accepts`: whether etcd lets this login in. */
export const simulatePatroni = (machines: () => Iterable<Machine>, accepts = (_: Login) => true) => {
  const state = {
    /** By their name below `PREFIX`. */
    keys: new Map<string, Key>(),
    /** The keys of other Patroni clusters, by their whole name. No command changes them. */
    otherKeys: {} as Record<string, unknown>,
    counter: 10,
    version: '4.1.1',
    /** What clients of PostgreSQL would notice, such as `pg1 demotes`. */
    outages: [] as string[],
  }
  const set = (name: string, value: string, lease?: number) => {
    const old = state.keys.get(name)
    if (old?.value !== value || old.lease !== lease || !lease)
      state.keys.set(name, { value, lease, revision: ++state.counter })
  }
  const isPaused = () => JSON.parse(state.keys.get('config')?.value ?? '{}').pause === true
  const leader = () => state.keys.get('leader')?.value
  const nodes = () => [...machines()].filter(m => 'patroni' in m) as PatroniMachine[]
  const remembersPause = (m: Machine) => m.files.get(DYNAMIC)?.text === '{"pause": true}'
  const loginIn = (text = '') => accepts(Object(settingsIn(text)?.['etcd3']))
  const reachesEtcd = (m: PatroniMachine) => loginIn(m.programs![UNITS.patroni]!.loaded![PATRONI_FILE])
  const isLooping = (m: PatroniMachine) => isActive(m, UNITS.patroni) && !m.patroni.hangs
  const notice = (outage: string) => state.outages.includes(outage) || state.outages.push(outage)

  const loop = (m: PatroniMachine) => {
    const { name, address, lease } = m.patroni
    if (!reachesEtcd(m)) return leader() === name && !remembersPause(m) && notice(`${name} demotes`)
    const pause = isPaused() || undefined
    if (leader() === name || (!leader() && !pause)) set('leader', name, lease)
    const primary = nodes().find(({ patroni }) => patroni.name === leader())
    if (primary) m.patroni.upstream = primary === m ? undefined : primary.patroni.address
    if (!pause) writeFile(m, PID_FILE, '1')
    writeFile(m, DYNAMIC, pause ? '{"pause": true}' : '{}')
    const role = primary === m ? 'primary' : 'replica'
    const own = { api_url: `http://${address}:8008/patroni`, state: 'running', role, pause }
    set(`members/${name}`, JSON.stringify({ ...own, version: state.version }), lease)
  }
  const settle = () => nodes().filter(isLooping).forEach(loop)

  /** Only a Patroni that knows of a pause leaves PostgreSQL running. */
  const stop = (m: PatroniMachine) => {
    const { name } = m.patroni
    if (!m.files.delete(`active ${UNITS.patroni}`) || remembersPause(m)) return
    notice(`${name} stops PostgreSQL`)
    m.files.delete(PID_FILE)
    if (!reachesEtcd(m)) return
    state.keys.delete(`members/${name}`)
    if (leader() === name) state.keys.delete('leader')
  }
  const start = (m: PatroniMachine) => {
    if (isActive(m, UNITS.patroni)) return
    Object.assign(m.patroni, { lease: ++state.counter, hangs: false })
    startProgram(m, UNITS.patroni)
  }

  /** Adds a node with a vip-manager. The first node is the primary. */
  const add = (m: Machine, name: string, address: string, endpoint = '10.0.0.11:2379') => {
    const settings = `scope: main
namespace: /service/
name: ${name}
etcd3:
  hosts: ${endpoint}
postgresql:
  connect_address: ${address}:5432
  data_dir: ${DATA}
  config_dir: /etc/postgresql/17/main
`
    writeFile(m, PATRONI_FILE, settings)
    const trigger = `VIP_KEY="${PREFIX}leader"\nVIP_HOST=${name}\n`
    writeFile(m, VIP_FILE, `${trigger}VIP_TYPE=etcd3\nVIP_ENDPOINT=http://${endpoint}\n`)
    addProgram(m, UNITS.patroni, {
      ...{ name: 'patroni', user: 'postgres' },
      command: ['/usr/bin/python3', '/usr/bin/patroni', PATRONI_FILE],
    })
    addProgram(m, UNITS.vipManager, {
      ...{ name: 'vip-manager', user: 'root', command: ['/usr/bin/vip-manager'] },
      more: [`EnvironmentFiles=${VIP_FILE} (ignore_errors=no)`, 'variable VIP_KEY'],
    })
    Object.assign(m, { patroni: { name, address, lease: ++state.counter } })
    if (!state.keys.size)
      for (const key of ['initialize', 'config']) set(key, key === 'config' ? '{"ttl":30}' : '1')
    settle()
  }

  const transaction = (input: string) => {
    const [condition = '', , ...requests] = input.split('\n')
    if (!condition.endsWith(`"${state.keys.get('config')?.revision ?? 0}"`)) return
    const revision = ++state.counter
    for (const [verb, key, value] of requests.filter(Boolean).map(line => line.split(' '))) {
      const name = decode(key!).slice(PREFIX.length)
      if (verb === 'put') state.keys.set(name, { value: decode(value!), revision })
      else state.keys.delete(name)
    }
  }
  const commands: Record<string, (m: PatroniMachine, words: string[], input: string) => unknown> = {
    'etcdctl txn': (_, __, input) => transaction(input),
    'etcdctl del': (_, [, key]) => void state.keys.delete(key!.slice(PREFIX.length)),
    [`systemctl stop ${UNITS.patroni}`]: stop,
    [`systemctl start ${UNITS.patroni}`]: start,
    [`systemctl restart ${UNITS.patroni}`]: m => void [stop(m), start(m)],
    // SIGHUP
    [`systemctl kill ${UNITS.patroni}`]: m => {
      m.programs![UNITS.patroni]!.loaded![PATRONI_FILE] = m.files.get(PATRONI_FILE)!.text
    },
    list_patroni: m => rejection(m) ?? (loginIn(m.files.get(PATRONI_FILE)?.text) ? undefined : 'Etcd3Error'),
  }
  const functions: ShellFunctions = Object.fromEntries(
    Object.entries(commands).map(([name, command]) => [
      name,
      (m, words, _, input) => {
        const result = command(m as PatroniMachine, words, input)
        settle()
        return result
      },
    ]),
  )

  const output = (m: Machine, script: string): string | undefined => {
    const { virtualIp } = (m as PatroniMachine).patroni ?? {}
    if (script === 'ip -o addr show' && virtualIp) return `2: eth0 inet ${virtualIp}/24`
    if (script.startsWith('has_database') && 'patroni' in m) return ''
    if (script.startsWith('upstream_of') && 'patroni' in m)
      return (m as PatroniMachine).patroni.upstream ?? ''
    if (script.includes('patroni.dynamic.json')) return remembersPause(m) ? '' : undefined
    if (
      !state.keys.size ||
      !/^(client_keys|patroni_values)|get --prefix .*\/service\/|timetolive/.test(script)
    )
      return
    settle()
    const keys = [...state.keys].map(([name, key]) => ({ ...key, name: PREFIX + name }))
    // Only a lease that is renewed ends later at each read.
    if (script.includes('timetolive')) {
      const isRenewed = nodes().some(
        one => one.patroni.name === leader() && isLooping(one) && reachesEtcd(one),
      )
      state.counter += 9
      return JSON.stringify({ ttl: isRenewed ? state.counter : Math.floor(1e6 - performance.now() / 1000) })
    }
    if (script.includes('paused-by') && script.includes('--keys-only'))
      return keys.flatMap(({ name }) => (name.includes('paused-by') ? name : [])).join('\n')
    const others = Object.entries(state.otherKeys).flatMap(([name, value]): typeof keys =>
      script.includes(` ${name.split('/', 3).join('/')}/ `)
        ? [{ name, value: typeof value === 'string' ? value : JSON.stringify(value), revision: 1 }]
        : [],
    )
    if (script.includes('get --prefix'))
      return JSON.stringify({
        kvs: (script.includes(PREFIX) ? keys : others).map(({ name, value, revision, lease }) => ({
          ...{ key: btoa(name), value: btoa(value) },
          ...{ mod_revision: revision, lease },
        })),
      })
    const values = keys.map(({ name, value }) => [name, attempt(() => JSON.parse(value)) ?? value])
    return patroniAnswer({ ...state.otherKeys, ...Object.fromEntries(values) }, script)
  }

  /** The machine of a replica is off. Its key has expired. */
  const crash = (m: PatroniMachine) => {
    m.patroni.hangs = true
    state.keys.delete(`members/${m.patroni.name}`)
  }
  const hasMarker = () => state.keys.has('paused-by-etcd-runbooks')

  return { state, functions, output, add, set, settle, crash, isPaused, hasMarker, leader }
}
