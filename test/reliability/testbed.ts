import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { ends } from '../lab/addresses.ts'
import { entering } from '../lab/login.ts'
import { firstProcess } from '../lab/machine.ts'
import { existing, hostOf } from '../lab/state.ts'
import type { Case, Lane } from './case.ts'
import { program, type TestLab, withLab } from './lab.ts'
import { keyOf } from './results.ts'

/** A lab with a running cluster. */
export type Testbed = {
  lab: TestLab
  members: string[]
  balancers: string[]
  address: (host: string) => string
  /** Runs a command as root, without ssh or the network. @throws Error with its output */
  inside: (host: string, ...words: string[]) => Promise<string>
  /** A program of this machine in a host's network, such as iptables. */
  network: (host: string, ...words: string[]) => Promise<string>
  isOff: (host: string) => Promise<boolean>
  /** Waits for a leader, and returns it. */
  leader: () => Promise<string>
  followers: () => Promise<string[]>
  /** The lab's inventory with these lines under `etcd:`, and as the lab made it without any. */
  settings: (...lines: string[]) => void
  /** Applies an edit to the lab's original inventory. */
  inventory: (change: (text: string) => string) => void
  /** A configuration change that restarts each member: another one each time. */
  change: () => void
}

/** Retries until the result is not false or undefined. @throws Error after the timeout in seconds */
export const eventually = async <T>(
  what: string,
  look: () => Promise<T | undefined | false>,
  seconds = 30,
): Promise<T> => {
  const until = Date.now() + seconds * 1000
  for (;;) {
    let said = ''
    const found = await look().catch(error => {
      said = `: ${error.message}`
      return undefined
    })
    if (found !== undefined && found !== false) return found
    if (Date.now() > until) throw new Error(`not after ${seconds} s: ${what}${said}`)
    await sleep(100)
  }
}

/** Settings of the inventory under `etcd:`; pure. @throws Error when it has no such place */
export const withSettings = (inventory: string, lines: string[]): string => {
  const place = /^ {4}etcd:\n/m
  if (!place.test(inventory)) throw new Error('the inventory of the lab has no etcd:')
  return inventory.replace(place, found => found + lines.map(line => `      ${line}\n`).join(''))
}

/** Creates a testbed from a lab with its original inventory. */
export const testbedOf = (lab: TestLab): Testbed => {
  const original = readFileSync(lab.inventory, 'utf8')
  const now = existing(lab.name)
  const named = (kind: string) => now.hosts.filter(host => host.kind === kind).map(({ name }) => name)
  const members = named('member')
  const end = (host: string) => ends(now.slot, hostOf(now, host).number)
  const network: Testbed['network'] = (host, ...words) =>
    program('ip', ['netns', 'exec', end(host).namespace, ...words])
  const leads = async (host: string): Promise<boolean> => {
    const metrics = await network(host, 'curl', '-s', '-m', '2', 'http://127.0.0.1:2381/metrics')
    return /^etcd_server_is_leader 1$/m.test(metrics) && /^etcd_server_has_leader 1$/m.test(metrics)
  }
  const leader = () =>
    eventually('one member leads', async () => {
      const leading = await Promise.all(members.map(host => leads(host).catch(() => false)))
      const found = members.filter((_, at) => leading[at])
      return found.length === 1 && found[0]
    })
  let changes = 0
  const inventory: Testbed['inventory'] = change => writeFileSync(lab.inventory, change(original))
  const settings = (...lines: string[]) => inventory(text => withSettings(text, lines))
  return {
    lab,
    members,
    balancers: named('loadBalancer'),
    address: host => end(host).address,
    inside: async (host, ...words) => {
      const [file, ...rest] = await entering(now, hostOf(now, host), words)
      return program(file!, rest)
    },
    network,
    isOff: async host => (await firstProcess(lab.name, host)) === undefined,
    leader,
    followers: async () => {
      const found = await leader()
      return members.filter(member => member !== found)
    },
    settings,
    inventory,
    change: () => settings(`config: { snapshot-count: ${20_000 + ++changes} }`),
  }
}

/** Runs a script as root, and stops at the first failure. @throws Error with its output */
export const shell = ({ inside }: Testbed, host: string, script: string): Promise<string> =>
  inside(host, 'sh', '-ec', script)

/** Writes this many megabytes, and returns how many etcd accepted. */
export const putMegabytes = async (testbed: Testbed, count: number, prefix = '/filler'): Promise<number> => {
  const put = 'head -c 1000000 /dev/zero | tr "\\0" x | /opt/etcd/bin/etcdctls put'
  const said = await shell(
    testbed,
    'etcd1',
    `n=0; while [ $n -lt ${count} ] && ${put} ${prefix}/$n >/dev/null 2>&1; do n=$((n + 1)); done; echo $n`,
  )
  return Number(said)
}

export type LabLane = {
  name: string
  /** Options of `lab up`. The default lab has three members and one load balancer. */
  flags?: string[]
  /** Edits the inventory that all cases start from. */
  inventory?: (text: string) => string
  before?: (lab: TestLab) => Promise<unknown>
  cases: (seed: number) => Case<Testbed>[]
  after?: (lab: TestLab) => Promise<unknown>
}

/** A lane that runs its cases in order on one lab. It starts no lab if no case is selected. */
export const labLane = ({ name, flags = [], inventory, before, cases, after }: LabLane): Lane => ({
  name,
  quick: false,
  run: async suite => {
    let testbed: Testbed
    const bound = cases(suite.seed).map(each => ({ ...each, run: () => each.run(testbed) }))
    if (!suite.mine(bound.map(keyOf))) return suite.run(bound)
    await withLab(`rel-${name.split(' ')[0]}`, flags, async lab => {
      if (inventory) writeFileSync(lab.inventory, inventory(readFileSync(lab.inventory, 'utf8')))
      await before?.(lab)
      testbed = testbedOf(lab)
      await suite.run(bound)
      await after?.(lab)
    })
  },
})
