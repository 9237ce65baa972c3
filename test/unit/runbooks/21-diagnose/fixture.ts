import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { hostsOf } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { measure } from '../../../../runbooks/tasks/21-diagnose/measure.ts'
import { diagnose } from '../../../../runbooks/tasks/21-diagnose/report.ts'
import { loaded } from '../../../simulation/inventory.ts'

// Prints what `watch_load`, `socket_owners` and `written_keys` would print. diagnose.bats has the real hosts.

export const SECONDS = 15
export const [LB, NODE, STRANGER] = ['10.0.0.21', '10.0.0.41', '10.0.0.99']
const MEMBERS = { etcd1: '10.0.0.11', etcd2: '10.0.0.12', etcd3: '10.0.0.13' }
type Name = keyof typeof MEMBERS

/** Per second. Each request is one segment, and has 100 bytes in each direction, unless the bytes are given. */
export type Socket = {
  from: string
  port: number
  requests: number
  sent?: number
  received?: number
  isClosed?: true
}

export type Machine = {
  /** How much each counter grows in a second. */
  rates?: Record<string, number>
  /** The counters of the last sample that differ. */
  last?: Record<string, number | undefined>
  rttMs?: number
  /** In the first sample. */
  earlierRttMs?: number
  sockets?: Socket[]
  isIncomplete?: true
}

export type Scene = Partial<Record<Name | 'lb1' | 'all', Machine>> & {
  /** By address: lines of `socket_owners`. */
  owners?: Record<string, string[]>
  keys?: string[]
  inventory?: object
}

const QUIET = { cpuWait: 1e7, cpuTurns: 100 }

function printSample(host: Host, scene: Scene) {
  const own = scene[host.name as Name] ?? {}
  const isMember = host.role === 'member'
  const rates = Object.entries({ ...QUIET, proposals: 0, ...scene.all?.rates, ...own.rates })
  const fixed = { pid: 7, hasLeader: 1, isLeader: Number(host.name === 'etcd1') }
  const first = { ...fixed, uptime: 100, ...Object.fromEntries(rates.map(([name]) => [name, 1000])) }
  const grown = Object.fromEntries(rates.map(([name, rate]) => [name, 1000 + rate * SECONDS]))
  const last = { ...fixed, uptime: 100 + SECONDS, ...grown, ...own.last }
  const counters = (label: string, all: object) =>
    Object.entries(isMember ? all : {}).flatMap(([name, value]) =>
      value === undefined ? [] : `${label} ${name} ${value}`,
    )
  const peers = Object.entries(isMember ? MEMBERS : {}).filter(([name]) => name !== host.name)
  return [
    `address ${host.address}`,
    ...counters('first', first),
    ...counters('last', last),
    ...peers.flatMap(([name, address]) => [
      `first-socket ${host.address}:2380 ${address}:4000 0 0 0 0 ${own.earlierRttMs ?? scene[name as Name]?.earlierRttMs ?? 0.2}`,
      `last-socket ${host.address}:2380 ${address}:4000 900 0 9 0 ${own.rttMs ?? scene[name as Name]?.rttMs ?? 0.2}`,
      // An idle connection keeps its old round trip.
      `last-socket ${host.address}:2380 ${address}:4001 0 0 0 0 0.1`,
    ]),
    ...(own.sockets ?? []).map(
      ({ from, port, requests, sent = 100 * requests, received = 100 * requests, isClosed }) => {
        const totals = [sent, received, requests, requests].map(rate => rate * SECONDS).join(' ')
        return `${isClosed ? 'closed' : 'last'}-socket [::ffff:${host.address}]:2379 [::ffff:${from}]:${port} ${totals} 0.1`
      },
    ),
    own.isIncomplete ? 'incomplete' : '',
  ].join('\n')
}

/** billing and shop share a node, and shop has a password. crm has no nodes. */
export async function diagnosisOf(scene: Scene) {
  const onNode = (name: string) => ({
    write: `/${name}/`,
    nodes: [NODE],
    directory: `/etc/${name}`,
    unit: name,
  })
  const demo = {
    members: MEMBERS,
    loadBalancers: { lb1: LB },
    access: {
      billing: onNode('billing'),
      shop: { ...onNode('shop'), httpGateway: true },
      crm: { write: '/crm/' },
    },
    ...scene.inventory,
  }
  const spec = loaded(JSON.stringify({ clusters: { demo } }))[0]!
  const scripts: string[] = []
  const connect = (one: object) => {
    const host = { ...one, cluster, clock: async () => ({}) } as Host
    const keys = (scene.keys ?? []).map(key => `100 ${Buffer.from(key).toString('base64')}`)
    return Object.assign(host, {
      $: () => async () => ({ stdout: printSample(host, scene) }),
      output: async () => (scene.owners?.[host.address] ?? []).join('\n'),
      tryOutput: async ({ parts }: { parts: string[] }) =>
        scripts.push(parts.join('')) && { text: keys.join('\n') },
    })
  }
  const cluster = { ...spec, visit: async (node: object) => connect(node) } as unknown as Cluster
  const hosts = hostsOf(spec).map(connect)
  Object.assign(cluster, { members: hosts.slice(0, 3), loadBalancers: hosts.slice(3) })
  return { ...diagnose(cluster, await measure(cluster, SECONDS)), scripts }
}
