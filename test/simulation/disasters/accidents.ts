import type { Finding } from '../../../runbooks/etcd/health/status/table.ts'
import { dataDirectory, isInDirectory, walFilesDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../advice.ts'
import type { Hosts } from './hosts.ts'
import type { Data, Node } from './raft.ts'

const remove = ({ disk }: Node, directory: string) => {
  for (const path of disk.files.keys()) if (isInDirectory(path, directory)) disk.files.delete(path)
}
const alter = (node: Node, hosts: Hosts, data: Partial<Data>) => {
  if (hosts.dataOf(node) && hosts.dataOf(node)?.corrupt !== 'database') hosts.store(node, data)
  node.isReady = false
}

/** Accidents that hit any number of members. */
export const DATA_ACCIDENTS = {
  stopped: node => {
    node.disk.runs = false
  },
  'empty disk': (node, { spec }) => remove(node, dataDirectory(spec, node)),
  // Never on the same member as a corrupt database. That needs a command by hand: see docs/restore.md.
  'deleted log': (node, { spec, dataOf }) => {
    if (dataOf(node)?.corrupt !== 'database') remove(node, walFilesDirectory(spec, node))
  },
  'torn log': (node, hosts) => alter(node, hosts, { corrupt: 'wal' }),
  'corrupt database': (node, hosts) => {
    if (node.disk.files.has(walFilesDirectory(hosts.spec, node))) alter(node, hosts, { corrupt: 'database' })
  },
  'set back': (node, hosts) => alter(node, hosts, { writes: 10 }),
  'unmounted disk': (node, { spec }) => {
    if (node.away === 'gone') return
    node.unmounted ??= new Map(
      [...node.disk.files].filter(([path]) => isInDirectory(path, dataDirectory(spec, node))),
    )
    remove(node, dataDirectory(spec, node))
  },
} satisfies Record<string, (node: Node, hosts: Hosts) => void>

const YEAR = 365 * 86_400_000
/** Each clock is wrong by another amount. Otherwise the operator's clock would look wrong. */
const skew =
  (sign: number) =>
  (node: Node, { nodes }: Hosts) => {
    node.skew = sign * YEAR * (1 + nodes.indexOf(node))
  }

export const mount = (node: Node) => {
  for (const [path, file] of node.unmounted ?? []) node.disk.files.set(path, file)
  node.unmounted = undefined
}

export const ACCIDENTS = {
  ...DATA_ACCIDENTS,
  off: node => {
    if (node.away !== 'gone') node.away = 'off'
    node.disk.runs = false
  },
  gone: (node, { backups }) => {
    node.away = 'gone'
    node.disk.runs = false
    node.disk.files.clear()
    node.journal = node.unmounted = node.skew = undefined
    backups.delete(node)
  },
  'no ssh': node => {
    node.away ??= 'no ssh'
  },
  isolated: (node, { nodes }) => {
    node.blocks = new Set(nodes.filter(peer => peer !== node))
  },
  'cut link': (node, { members }) => void node.blocks.add(members.at(members.indexOf(node) - 1)!),
  'hung disk': (node, { commits }) => {
    node.isHung ||= commits(node)
  },
  'full database': (node, { commits, peersOf, store }) => {
    for (const peer of commits(node) ? peersOf(node).filter(commits) : []) store(peer, { garbage: 'kept' })
  },
  // The machine reboots with another address, and the operator writes it into the inventory.
  'new address': (node, { spec, nodes }) => {
    node.former = { addresses: [node.address, ...(node.former?.addresses ?? [])], areBack: false }
    const address = `10.0.${node.former.addresses.length}.${11 + nodes.indexOf(node)}`
    for (const host of [node, spec.members[nodes.indexOf(node)]!])
      Object.assign(host, { address, peerAddress: address })
  },
  // A copy restored from the first backup saves into the same place, and the real cluster goes on.
  drill: (node, { spec, fetched, saveSnapshot }) => {
    if (!node.isReady) return
    saveSnapshot(node, spec.backup.fetchTo, { cluster: 98 + fetched.length, id: 1, writes: 10, bump: 1e9 })
    fetched.push(saveSnapshot(node, spec.backup.fetchTo))
  },
  'clock behind': skew(-1),
  'clock ahead': skew(1),
} satisfies Record<string, (node: Node, hosts: Hosts) => void>

/** `etcdctl member add` without --learner, for a machine that does not exist. */
export const addAbsentVoter = ({ nodes, clusterOf }: Hosts): void => {
  const address = '10.0.0.99'
  const node = { ...nodes[0]!, name: 'absent', address }
  clusterOf(nodes[0]!)!.entries.push({ id: 999, node, address, hasStarted: false })
}

const reconnect = (nodes: Node[], node: Node): string => {
  node.blocks.clear()
  for (const peer of nodes) peer.blocks.delete(node)
  return `reconnect ${node.name}`
}

/** Repairs only what the finding names. One edit of the inventory replaces all lost machines, but only on advice. */
export const repair = (
  { nodes, spec }: Hosts,
  { kind, host, message, next }: Finding,
): string | undefined => {
  const advice = adviceText(next)
  const cutOff = /^check the network .* between (\S+) and the leader/.exec(advice)?.[1]
  const pair = /^(\S+) and (\S+) cannot connect to each other$/.exec(message)?.slice(1)
  const [left, right] = nodes.filter(({ name }) => pair?.includes(name))
  if (left && right) return reconnect(nodes, left.blocks.has(right) ? left : right)
  const node = nodes.find(({ name }) => name === (cutOff ?? host))
  if (advice.includes('ip address add')) {
    const named = nodes.filter(
      ({ former }) => !former?.areBack && former?.addresses.some(old => advice.includes(`${old}/32`)),
    )
    for (const { former } of named) former!.areBack = true
    return named.length ? 'add the old addresses' : undefined
  }
  const unmounted = nodes.filter(
    one => one.unmounted && advice.includes(`${one.machine.split(':')[0]} mount `),
  )
  unmounted.forEach(mount)
  if (unmounted.length) return 'mount the disks'
  // Either status names the disk, or an error shows that etcd does not stop.
  const isNamed = (one: Node) =>
    kind === 'stalled' ? one === node : message === `A command failed on ${one.name}`
  const hung = nodes.find(one => one.isHung && isNamed(one))
  if (hung) {
    hung.isHung = false
    return `repair the disk of ${hung.name}`
  }
  const corrupt = nodes.find(one => advice.includes(`${dataDirectory(spec, one)}/member.corrupt`))
  if (corrupt) {
    remove(corrupt, `${dataDirectory(spec, corrupt)}/member`)
    return `leave out the database of ${corrupt.name}`
  }
  if (!node) return
  if (kind === 'host-unreachable' && node.away === 'gone') {
    if (!advice.includes('new machine')) return
    for (const other of nodes) if (other.away === 'gone') other.away = undefined
    return 'put new machines in the inventory'
  }
  if (kind === 'host-unreachable') {
    if (node.away === 'off') node.disk.runs = true
    node.away = undefined
    return `bring back ${host}`
  }
  if (
    (cutOff || kind === 'peer-disconnected') &&
    (node.blocks.size || nodes.some(peer => peer.blocks.has(node)))
  )
    return reconnect(nodes, node)
  if (kind === 'clock') {
    node.skew = 0
    return `set the clock of ${host}`
  }
}
