import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseOptions } from '../../../lib/cli/options.ts'
import { BOOT_ID } from '../../../lib/steps/boot.ts'
import { type HostSpec, nodeSpecs } from '../../../runbooks/etcd/inventory/cluster.ts'
import { read } from '../../../runbooks/etcd/inventory/load.ts'
import * as paths from '../../../runbooks/etcd/inventory/paths.ts'
import { forRun } from '../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../runbooks/etcd/launcher/run-cluster.ts'
import { FUNCTIONS } from '../all-settings.ts'
import { simulatedUsers } from '../clients.ts'
import { dataFunctions } from '../data-functions.ts'
import { POD_FUNCTIONS, podOutput } from '../kubelet.ts'
import { simulateServices } from '../load-balancers.ts'
import { put, type ShellFunctions } from '../machine.ts'
import { addApiserver, addBilling, NODE_FUNCTIONS, nodeOutput } from '../nodes.ts'
import { simulatePatroni } from '../patroni.ts'
import { move } from '../removal.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { createBackups } from './backups.ts'
import { createMachines, type Node, write } from './machines.ts'
import { createOutputs } from './outputs.ts'

// Simulated machines on which whole runbooks run, with all that they include.
// No shell program runs, and no TLS handshake is checked: test/e2e/production.bats does that.

export type Settings = Record<string, unknown>

/** The clock jumps over each wait that does not end, and between two runs. */
let offset = 0
const RealDate = Date
const JumpingDate = new Proxy(RealDate, {
  construct: (_, words: [number]) => (words.length ? new RealDate(...words) : new RealDate(Date.now())),
  get: (_, key) => (key === 'now' ? () => RealDate.now() + offset : Reflect.get(RealDate, key)),
})
const withJumpingClock = async <Result>(work: () => Promise<Result>) => {
  globalThis.Date = JumpingDate
  try {
    return await work()
  } finally {
    globalThis.Date = RealDate
  }
}

const MACHINES = [11, 12, 13, 14, 15, 16, 17, 21, 22, 23, 41, 42, 43, 44, 45].map(last => `10.0.0.${last}`)
const RESTIC = `#!/bin/sh
case " $* " in
  *' version '*) echo restic 0.14.0 ;;
  *' snapshots '*) echo [] ;;
  *' restore '*) cp -r "\${0%/*}/pki/demo/." "\${4#*=}" ;;
esac`

export const createWorld = (first: Settings) => {
  offset = 0
  const folder = temporaryFolder()
  const local = (name: string, text: string, mode = 0o600) =>
    writeFileSync(join(folder, name), text, { mode })
  for (const name of ['first', 'pki']) local(`${name}.password`, `${name}-password`)
  local('first.env', `PATH=${folder}:/usr/bin:/bin`)
  local('first.key', 'key')
  local('first.hosts', 'host')
  local('restic', RESTIC, 0o700)

  const inventory = (settings: Settings) => {
    const demo: Settings = {}
    for (const [path, value] of Object.entries(settings)) {
      const keys = path.split('.')
      let section = demo
      for (const key of keys.slice(0, -1)) {
        section[key] ??= {}
        section = section[key] as Settings
      }
      section[keys.at(-1)!] = structuredClone(value)
    }
    return read(JSON.stringify({ clusters: { demo } }), join(folder, 'hosts.yaml'))[0]!
  }

  const users = simulatedUsers()
  const machines = createMachines(() => w)
  const { etcd, nodes, runs, dataOf, memberPath, clusterOf, entryOf, leaderOf } = machines
  const { settle, start, etcdctl, keepalived, holders } = machines
  const backups = createBackups(machines, () => users.etcd.on)
  const { snapshot, backUp, manifestsOn, etcdutl } = backups
  const output = createOutputs(machines, backups, users)
  const patroni = simulatePatroni(
    () => w.machines.values(),
    ({ username = '', password }) =>
      !users.etcd.on || (users.etcd.users.has(username) && users.passwords.get(username) === `${password}\n`),
  )

  const joined = async (m: Node) => {
    // The other members may still be starting.
    for (let turn = 0; turn < 30 && !leaderOf(m); turn++) await new Promise(setImmediate)
    return leaderOf(m) ? undefined : 'etcd.service is not ready'
  }

  const commands: Record<string, (m: Node, words: string[], ...more: never[]) => unknown> = {
    'systemctl start etcd.service': m => (m.runs ? undefined : start(m)),
    'systemctl restart etcd.service': start,
    'systemctl stop etcd.service': m => void Object.assign(m, { runs: false }),
    'systemctl start etcd-backup.timer': m => put(m, 'active etcd-backup.timer', []),
    'systemctl stop etcd-backup.timer': m => void m.files.delete('active etcd-backup.timer'),
    'systemctl is-enabled': (m, words) => (m.files.has(`enabled ${words.at(-1)}`) ? undefined : ''),
    'systemctl start etcd-backup.service': backUp,
    'systemctl start etcd-backup-copy.service': m =>
      write(m, `${paths.copyState}/copied`, manifestsOn(m).at(-1) ?? ''),
    'systemctl restart keepalived.service': m => {
      etcd.holder = keepalived().find(one => one !== m)?.address ?? m.address
    },
    'systemctl reboot': m => {
      m.boots++
      m.drained = []
      m.runs = false
      settle()
      if (m.files.has(`enabled ${paths.UNIT}`)) start(m)
    },
    haproxy_command: (m, [, command = '']) => {
      const [, name, state] = /^set server etcd\/(\S+) state (\w+)/.exec(command) ?? []
      m.drained = [...m.drained.filter(one => one !== name), ...(state === 'drain' ? [name!] : [])]
    },
    peer_scheme: () => ({ stdout: 'https' }),
    wait_joined: joined,
    until_ok: async (m, words) =>
      words.includes('etcdctl') ? ((await joined(m)) ?? etcdctl(m, words)) : undefined,
    retry_unless: etcdctl,
    must_print: (m, words) => (m.process ? etcdctl(m, words) : undefined),
    'etcdctl member update': etcdctl,
    etcdctl: (m, words, ...more) =>
      /^(user|role|auth)$/.test(words[0]!)
        ? users.hooks.functions!['etcdctl']!(m, words, ...(more as unknown as [HostSpec, string]))
        : etcdctl(m, words),
    ...Object.fromEntries(
      ['/usr/bin', '/opt/etcd/3.5.33', '/opt/etcd/3.6.17'].map(path => [`${path}/etcdutl`, etcdutl]),
    ),
    pin_backup: (m, [, staging, sum]) => put(m, `${staging}/${sum}.db`, []),
    save_survivor: (m, [, staging]) => {
      const { sha256, size, revision } = snapshot(m)
      m.runs = false
      write(m, `${staging}/survivor`, JSON.stringify({ sha256, size, status: { hash: 1, revision } }))
    },
    rm: (m, words) => words.map(path => move(m, [path])),
    remove_release: move,
    restore_before: (m, [path]) => move(m, [`${path}.before`, path!]),
    userdel: m => void m.files.delete('user etcd'),
    ...Object.fromEntries(
      [
        'systemctl kill',
        'ip address flush',
        'remove_if_empty',
        'is_needed_by_none',
        'apt-get purge',
        'apt-get update',
      ].map(name => [name, () => {}]),
    ),
  }
  const functions: ShellFunctions = {
    ...{ ...FUNCTIONS, ...dataFunctions, ...users.hooks.functions },
    ...{ ...NODE_FUNCTIONS, ...POD_FUNCTIONS, ...patroni.functions },
  }
  functions['close_connections'] = dataFunctions!['close_connections']!
  for (const [name, command] of Object.entries(commands))
    functions[name] = async (m, words, ...more) => {
      const result = await command(m as Node, words, ...(more as unknown as never[]))
      settle()
      patroni.settle()
      return result
    }

  const sudoLogs = { input: false, output: false }
  const w: ReturnType<typeof simulateServices> = simulateServices(
    inventory({ ...first, 'pki.from': undefined }),
    {},
    {
      functions,
      sudoLogs,
      query: (host, query) => {
        const m = w.machines.get(host.machine) as Node
        if (query === `text ${BOOT_ID}`) return String(m.boots)
        const [, script] = /^output (.*)/s.exec(query) ?? []
        return (
          script &&
          (podOutput(m, script) ??
            nodeOutput(m, script) ??
            patroni.output(m, script) ??
            output(m, script, host))
        )
      },
      onEvent: event => {
        const [, seconds] =
          /waiting up to (\d+) s/.exec(JSON.stringify(event.event === 'command' || event)) ?? []
        if (seconds) offset += 1000 * Number(seconds)
      },
    },
  )
  // A copy of the machines lacks this model, so the simulation must not follow advice on one.
  w.forge((_, __, honest) => honest)
  for (const address of MACHINES) {
    const empty: Node = { files: new Map(), runs: false, size: 10e6, address, boots: 0, drained: [] }
    w.machines.set(`${address}:22`, empty)
  }

  /** Returns the number of changes. */
  const run = (settings: Settings, name: string, ...words: string[]) =>
    withJumpingClock(async () => {
      offset += 90_000
      w.events.length = w.scripts.length = 0
      const runbook = (await import(`../../../runbooks/${name}.ts`)).default
      const spec = forRun(inventory(settings))
      await prepare(runbook, spec, parseOptions(words, runbook))
      return w.run(runbook, words, spec)
    })

  /** Like `savepoint`, but the local files stay. */
  const savepointOfHosts = () => {
    const reset = w.savepoint()
    const saved = structuredClone([etcd, users.etcd, patroni.state])
    const [passwords, off, time] = [[...users.passwords], [...w.off], offset]
    return () => {
      reset()
      offset = time
      for (const [at, part] of [etcd, users.etcd, patroni.state].entries())
        Object.assign(part, structuredClone(saved[at]))
      for (const all of [users.passwords, w.off]) all.clear()
      for (const entry of passwords) users.passwords.set(...entry)
      off.forEach(w.switchOff)
    }
  }

  /** Returns a function that sets the machines, etcd and the local files back to this moment. */
  const savepoint = () => {
    const [reset, copy] = [savepointOfHosts(), temporaryFolder()]
    cpSync(folder, copy, { recursive: true, preserveTimestamps: true })
    return () => {
      reset()
      rmSync(w.fetchTo, { recursive: true, force: true })
      for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true })
      cpSync(copy, folder, { recursive: true, preserveTimestamps: true })
    }
  }

  return {
    ...{ w, run, inventory, savepoint, savepointOfHosts, folder, users, patroni, sudoLogs },
    unguarded: () => etcd.unguarded,
    skipDays: (days: number) => {
      offset += days * 86_400_000
    },
    /** Starts the program of each client on its nodes. */
    startClients: (settings: Settings) => {
      const spec = inventory(settings)
      const members = spec.members.map(({ address }) => address)
      for (const access of Object.values(spec.access ?? {}))
        for (const [at, { machine, address }] of nodeSpecs(spec, access).entries()) {
          const m = w.machines.get(machine)!
          if (access.patroni) patroni.add(m, `pg${at + 1}`, address)
          else if (access.kubernetes) addApiserver(m, members)
          else addBilling(m)
        }
    },
    /** The settings of each running etcd. */
    flags: () =>
      nodes()
        .filter(runs)
        .map(m => m.process!.flags),
    holders: () => holders().map(({ address }) => address),
    switchOff: (address: string) => {
      w.switchOff(`${address}:22`)
      settle()
    },
    /** Each member takes its scheduled backup. Clients write afterwards. */
    backUp: () =>
      withJumpingClock(async () => {
        offset += 90_000
        for (const m of nodes().filter(runs)) backUp(m)
        for (const m of nodes().filter(runs))
          write(m, memberPath(m), JSON.stringify({ ...dataOf(m), revision: dataOf(m)!.revision + 1 }))
      }),
    /** The addresses of the voting members that serve, and the size of their member list. */
    serving: () => {
      const up = nodes().filter(m => leaderOf(m) && !entryOf(m)!.isLearner)
      return { addresses: up.map(m => m.address), listed: up[0] ? clusterOf(up[0])!.entries.length : 0 }
    },
  }
}
export type World = ReturnType<typeof createWorld>
