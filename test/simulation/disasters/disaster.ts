import assert from 'node:assert/strict'
import { Problem } from '../../../lib/errors/problem.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { walFilesDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { randomFrom, sample } from '../random.ts'
import { ACCIDENTS, DATA_ACCIDENTS, mount, repair } from './accidents.ts'
import { followNext, MAX_COMMANDS, type Site } from './follow-next.ts'
import { type Hosts, simulateHosts } from './hosts.ts'
import { leavingIn, OPERATIONS, type OperationName } from './old-inventory.ts'

/** An accident or a backup, and the numbers of its members: `['torn log', 1, 3]`. Clients write before each event. */
type Event = [keyof typeof ACCIDENTS | 'backup', ...number[]]
export type Disaster = {
  size: number
  /** The operator's inventory is from before this operation. Machines that left have the numbers above `size`. */
  before?: OperationName
  events: Event[]
}

/** The same seed gives the same disaster. In a third of them, the inventory is old too. */
export const randomDisaster = (seed: number, accidents: number): Disaster => {
  const random = randomFrom(seed)
  const pick = <T>(items: T[]): T => items[Math.floor(random() * items.length)]!
  const size = pick([3, 3, 3, 5])
  const numbers = Array.from({ length: size }, (_, at) => at + 1)
  const events = Array.from({ length: accidents }, (): Event[] => {
    const name = pick(Object.keys(ACCIDENTS)) as keyof typeof ACCIDENTS
    const count = name in DATA_ACCIDENTS ? pick([1, ...numbers]) : name === 'gone' ? pick([1, 2]) : 1
    const accident: Event = [name, ...sample(numbers, count, random() * 2 ** 32)]
    return random() < 0.5 ? [['backup', pick(numbers)], accident] : [accident]
  })
  if (random() < 2 / 3) return { size, events: events.flat() }

  const before = pick(Object.keys(OPERATIONS)) as OperationName
  const left = Array.from({ length: leavingIn(before) }, (_, at) => size + at + 1)
  const scrapped: Event[] = left.length && random() < 0.5 ? [['gone', ...left]] : []
  return { size, before, events: [...scrapped, ...events.flat()] }
}

/** `3 members: torn log 1 3, off 2` */
export const titleOf = ({ size, before, events }: Disaster): string =>
  `${size} members${before ? `, inventory from before ${before}` : ''}: ${events.map(event => event.join(' ')).join(', ')}`

/** The simulated hosts have no operating system, TLS, load balancers or timers. */
const NOT_SIMULATED = ['00', '05', '06', '07', '08']

/** Without `old`, the operator has the current inventory. Included runbooks with the `skipped` numbers do nothing. */
export const siteOf = (hosts: Hosts, old?: ClusterSpec, skipped = NOT_SIMULATED): Site => {
  const { simulation, nodes, members, spec } = hosts
  const current = () => ({ ...spec, members: spec.members.slice(0, members.length) })
  let outdated = old
  const clustersAtStart = new Set(nodes.flatMap(node => hosts.clusterOf(node) ?? [])).size || 1
  const run: Site['run'] = async (name, words) => {
    hosts.settle()
    for (const { away, machine } of nodes) (away ? simulation.switchOff : simulation.switchOn)(machine)
    // Renamed data has a timestamp in seconds, and two simulated runs can share a second.
    for (const { disk } of nodes)
      for (const path of disk.files.keys()) if (path.includes('.before-')) disk.files.delete(path)
    const runbook: Runbook = (await import(`../../../runbooks/${name}.ts`)).default
    const script: Runbook['script'] = run =>
      runbook.script({
        ...run,
        include: async (included, ...more) => {
          if (!skipped.includes(included.name.slice(0, 2))) await run.include(included, ...more)
        },
      })
    try {
      await simulation.run({ ...runbook, script }, words, outdated ?? current())
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      return { message: error.message, next: error.details.next }
    } finally {
      const serving = new Set(nodes.filter(hosts.commits).map(hosts.clusterOf))
      assert.ok(serving.size <= clustersAtStart, `${[name, ...words].join(' ')} has started a second cluster`)
    }
  }
  return {
    run,
    repair: async finding => repair(hosts, finding),
    state: () => {
      const faults = nodes.map(({ away, isHung, skew, former, blocks }) => [
        away,
        isHung,
        skew,
        former,
        blocks.size,
      ])
      return JSON.stringify([!outdated, faults]) + simulation.state()
    },
    update: () => {
      if (!outdated) return
      outdated = undefined
      return 'git pull'
    },
    status: async () => {
      simulation.events.length = 0
      await run('status', [])
      return simulation.events.find(event => event.event === 'status')!.findings
    },
  }
}

/** Lets the events happen, and returns the most writes that a readable database or a backup still has. */
const strike = (hosts: Hosts, events: Event[]): number => {
  const { nodes, members, backups, fetched, writesOf } = hosts
  let written = fetched[0]!.revision
  for (const [name, ...numbers] of events) {
    // Writes to a cluster that was set back would fork the history, and then no copy has the most data.
    const leader = nodes.find(node => hosts.leaderOf(node) === node && writesOf(node) === written)
    if (leader && !hosts.clusterOf(leader)!.hasAlarm) hosts.store(leader, { writes: ++written })
    hosts.settle()
    for (const node of numbers.map(number => nodes[number - 1]!)) {
      if (name !== 'backup') ACCIDENTS[name](node, hosts)
      else if (node.isReady) backups.set(node, [hosts.saveSnapshot(node), ...(backups.get(node) ?? [])])
    }
    // Only a reboot ends a process that waits for its disk.
    for (const node of nodes) node.isHung &&= node.isReady && hosts.runs(node)
    hosts.settle()
  }
  const mounted = members.map(node => ({ ...node, disk: structuredClone(node.disk) }))
  mounted.forEach(mount)
  const readable = mounted.filter(node => hosts.dataOf(node)?.corrupt !== 'database')
  const intact = readable.filter(
    node => !hosts.dataOf(node)?.corrupt && node.disk.files.has(walFilesDirectory(hosts.spec, node)),
  )
  // A known limit: next to an intact majority, no runbook reads the database of a member that cannot start.
  const sources = 2 * intact.length > members.length ? intact : readable
  return Math.max(
    ...sources.map(writesOf),
    ...[...fetched, ...[...backups.values()].flat()].map(({ revision }) => revision),
  )
}

/**
 * Follows the advice after a disaster, and returns the commands.
 * @throws Error unless all members then vote in one cluster that has the most data that was left
 */
export const recover = async (disaster: Disaster): Promise<string[]> => {
  const { size, before, events } = disaster
  const hosts = await simulateHosts(size, leavingIn(before))
  if (leavingIn(before)) assert.equal(await siteOf(hosts).run('11-members', []), undefined)
  const most = strike(hosts, events)
  const old = before && { ...hosts.spec, ...OPERATIONS[before].before(hosts.spec, size) }
  const commands = await followNext(siteOf(hosts, old), MAX_COMMANDS + (before ? 1 : 0))
  assertRecovered(hosts, most, commands)
  return commands
}

/** All members vote in one cluster that accepts writes, and that has `most` writes. */
export const assertRecovered = (hosts: Hosts, most: number, commands: string[]): void => {
  const size = hosts.members.length
  const after = `after: ${commands.join(', ') || 'no command'}`
  for (const node of hosts.members) {
    const votes = hosts.commits(node) && !hosts.entryOf(node)?.isLearner
    assert.ok(votes && hosts.peersOf(node).length === size, `Status misses a fault of ${node.name} ${after}`)
    assert.ok(!hosts.clusterOf(node)!.hasAlarm, `The cluster refuses writes ${after}`)
    assert.ok(
      hosts.writesOf(node) === most,
      `${node.name} has ${hosts.writesOf(node)} of ${most} writes ${after}`,
    )
  }
}
