import { flagsIn } from '../../../runbooks/etcd/config/styles.ts'
import * as paths from '../../../runbooks/etcd/inventory/paths.ts'
import { type Machine, put } from '../machine.ts'
import type { Hosts } from '../simulation.ts'

// Membership, elections, firewalls and the virtual IP on simulated machines.
// A member is what the files of its machine make it, in each style. The model does not read the inventory.

export type Data = { cluster: number; id: number; revision: number }
type Entry = { id: number; name: string; peerUrl: string; clientUrl?: string; isLearner?: boolean }
/** `established`: the peers whose connections survive a new firewall rule. */
type Process = { flags: Record<string, string>; version: string; established: string[] }
export type Node = Machine & { address: string; process?: Process; boots: number; drained: string[] }

export const textOf = (m: Machine, path: string) => m.files.get(path)?.text
export const write = (m: Machine, path: string, text: string) => put(m, path, [], { text })

export const createMachines = (hosts: () => Hosts) => {
  const etcd = {
    clusters: new Map<number, { entries: Entry[]; leader?: number; compacted?: number }>(),
    tokens: [] as string[],
    nextId: 1000,
    holder: '',
    /** The addresses of members that have started without firewall rules. */
    unguarded: [] as string[],
  }

  const nodes = () => [...hosts().machines.values()] as Node[]
  const isOn = (m: Node) => !hosts().off.has(`${m.address}:22`)
  const settingsOf = (m: Machine) =>
    flagsIn(Object.fromEntries(paths.settingsFiles.map(path => [path, textOf(m, path)]))) as Process['flags']
  const memberPath = (m: Node) => `${(m.runs ? m.process!.flags : settingsOf(m))?.['data-dir']}/member`
  const dataOf = (m: Node): Data | undefined => JSON.parse(textOf(m, memberPath(m)) ?? 'null') ?? undefined
  const clusterOf = (m: Node) => etcd.clusters.get(dataOf(m)?.cluster ?? 0)
  const entryOf = (m: Node) => clusterOf(m)?.entries.find(({ id }) => id === dataOf(m)!.id)
  const runs = (m: Node) => isOn(m) && m.runs && entryOf(m) !== undefined
  const peerAddress = (m: Node) => new URL(m.process!.flags['initial-advertise-peer-urls']!).hostname

  const allows = (m: Node, source: string, port: string) => {
    const rules = Object.values(paths.firewallRules).flatMap(path => textOf(m, path)?.split('\n') ?? [])
    const forPort = rules.filter(line => new RegExp(`[ ]${port}[ /]`).test(line) && !line.includes('drop'))
    return !rules.length || forPort.some(line => line.includes(` ${source} `) || !/saddr|from/.test(line))
  }
  const canTalk = (a: Node, b: Node) =>
    a === b ||
    (a.process!.established.includes(b.address) && b.process!.established.includes(a.address)) ||
    // One direction is enough, as in ../disasters/simulated/raft.ts.
    allows(a, peerAddress(b), '2380') ||
    allows(b, peerAddress(a), '2380')
  const peersOf = (m: Node) =>
    runs(m) ? nodes().filter(one => runs(one) && clusterOf(one) === clusterOf(m) && canTalk(m, one)) : []
  const canLead = (m: Node) =>
    runs(m) &&
    !entryOf(m)!.isLearner &&
    2 * peersOf(m).filter(one => !entryOf(one)!.isLearner).length >
      clusterOf(m)!.entries.filter(one => !one.isLearner).length
  const leaderOf = (m: Node) => peersOf(m).find(one => dataOf(one)!.id === clusterOf(m)!.leader)

  const settle = () => {
    for (const m of nodes()) m.runs &&= runs(m)
    for (const cluster of etcd.clusters.values()) {
      const able = nodes().filter(m => m.runs && clusterOf(m) === cluster && canLead(m))
      if (!able.some(m => dataOf(m)!.id === cluster.leader)) cluster.leader = able[0] && dataOf(able[0])!.id
    }
    for (const m of nodes().filter(runs)) {
      m.process!.established = peersOf(m).map(({ address }) => address)
      if (!leaderOf(m)) continue
      const { name, 'advertise-client-urls': clientUrl } = m.process!.flags
      Object.assign(entryOf(m)!, { name, clientUrl })
      write(m, memberPath(m), JSON.stringify({ ...dataOf(m), revision: dataOf(leaderOf(m)!)!.revision }))
    }
  }

  /** Registers the cluster of these flags, and returns the IDs of the member. */
  const form = (token: string, members: string, self: string) => {
    const key = `${token} ${members}`
    if (!etcd.tokens.includes(key)) {
      const entries = members.split(',').map(one => one.split('=') as [string, string])
      etcd.clusters.set(etcd.tokens.push(key), {
        entries: entries.map(([name, peerUrl]) => ({ id: etcd.nextId++, name, peerUrl })),
      })
    }
    const cluster = etcd.tokens.indexOf(key) + 1
    return { cluster, id: etcd.clusters.get(cluster)!.entries.find(({ name }) => name === self)!.id }
  }

  const start = (m: Node) => {
    m.runs = false
    const flags = settingsOf(m)
    const unit = textOf(m, paths.unitFile)!
    const version = /\/([\d.]+)\/etcd\b/.exec(unit)?.[1] ?? textOf(m, 'package etcd-server')!.split('-')[0]!
    m.process = { flags, version, established: [] }
    if (!dataOf(m)) {
      let ids: Omit<Data, 'revision'> | undefined
      if (flags['initial-cluster-state'] === 'existing') {
        const url = flags['initial-advertise-peer-urls']
        const peer = nodes().find(one => runs(one) && leaderOf(one) && allows(one, peerAddress(m), '2380'))
        const added = peer && clusterOf(peer)!.entries.find(one => one.peerUrl === url && !one.name)
        if (!added) return
        ids = { cluster: dataOf(peer)!.cluster, id: added.id }
      } else ids = form(flags['initial-cluster-token']!, flags['initial-cluster']!, flags['name']!)
      put(m, memberPath(m), [], { type: 'directory', text: JSON.stringify({ ...ids, revision: 10 }) })
      put(m, flags['wal-dir'] ?? `${memberPath(m)}/wal`, [], { type: 'directory' })
    }
    put(m, paths.startedLink, [], { type: 'link', modified: 1 })
    for (const path of m.files.keys()) if (path.endsWith('.restore/survivor')) m.files.delete(path)
    if (flags['snapshot-count'] === '1') put(m, 'raft snapshot', [])
    if (!Object.values(paths.firewallRules).some(path => m.files.has(path))) etcd.unguarded.push(m.address)
    m.runs = true
  }

  const etcdctl = (m: Node, words: string[]) => {
    if (!leaderOf(m)) return 'context deadline exceeded'
    const cluster = clusterOf(m)!
    const target = cluster.entries.find(({ id }) => words.includes(id.toString(16)))
    const peerUrl = words.find(word => word.startsWith('--peer-urls='))?.split('=')[1]
    const [, endpoint] = /--endpoints=\w+:..(\S+)/.exec(words.join(' ')) ?? []
    if (endpoint && portState(m, endpoint.replace(':', '/')) !== 'open') return `${endpoint} does not answer`
    if (words.includes('compact')) cluster.compacted = dataOf(m)!.revision
    if (words.includes('defrag')) m.size = 9e6
    if (words.includes('move-leader') && target) cluster.leader = target.id
    if (!words.includes('member')) return
    if (words.includes('update')) (target ?? entryOf(m)!).peerUrl = peerUrl!
    if (words.includes('remove')) cluster.entries = cluster.entries.filter(one => one !== target)
    if (words.includes('promote')) target!.isLearner = false
    if (!words.includes('add') || cluster.entries.some(one => one.peerUrl === peerUrl)) return
    if (cluster.entries.some(one => one.isLearner)) return 'too many learner members in cluster'
    if (peersOf(m).length < cluster.entries.length) return 'unhealthy cluster'
    cluster.entries.push({ id: etcd.nextId++, name: '', peerUrl: peerUrl!, isLearner: true })
  }

  const keepalived = () => nodes().filter(m => isOn(m) && m.files.has('active keepalived.service'))
  /** keepalived hears only its unicast peers. Each group that hears one another has its own holder. */
  const holders = () => {
    const names = (a: Node, b: Node) =>
      a === b || textOf(a, paths.keepalivedConfig)!.includes(` ${b.address}\n`)
    return keepalived().filter(m => {
      const group = keepalived().filter(other => names(m, other) && names(other, m))
      return m === (group.find(one => one.address === etcd.holder) ?? group[0])
    })
  }
  const at = (address: string) => nodes().find(m => m.address === address.replace(/^10\.1\./, '10.0.'))
  const portState = (from: Node, endpoint: string) => {
    const [address, port] = endpoint.split('/') as [string, string]
    const to = address === '10.0.0.20' ? keepalived()[0] : at(address)
    const source = `${address.slice(0, 5)}${from.address.slice(5)}`
    if (!to || !isOn(to) || (to !== from && !allows(to, source, port))) return 'filtered'
    return listeners(to).some(([, one]) => one === port) ? 'open' : 'refused'
  }
  const listeners = (m: Node) => [
    ...Object.entries(m.runs ? m.process!.flags : {})
      .flatMap(([key, urls]) => (key.startsWith('listen-') ? urls.split(',') : []))
      .map(url => [new URL(url).hostname, new URL(url).port, 'etcd']),
    ...(m.files.has('active haproxy.service')
      ? [...(textOf(m, paths.haproxyConfig) ?? '').matchAll(/bind \*:(\d+)/g)]
      : []
    ).map(([, port]) => ['0.0.0.0', port!, 'haproxy']),
  ]

  return {
    ...{ etcd, nodes, memberPath, dataOf, clusterOf, entryOf, runs, peersOf, leaderOf },
    ...{ settle, form, start, etcdctl, keepalived, holders, at, portState, listeners },
  }
}
export type Machines = ReturnType<typeof createMachines>
