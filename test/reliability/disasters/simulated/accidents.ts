import type { Finding } from '../../../../runbooks/etcd/health/status/table.ts'
import { dataDirectory, isInDirectory, walFilesDirectory } from '../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../unit/simulation/advice.ts'
import type { Hosts } from './hosts.ts'
import type { Data, Node } from './raft.ts'

const remove = ({ disk }: Node, directory: string) => {
  for (const path of disk.files.keys()) if (isInDirectory(path, directory)) disk.files.delete(path)
}
const alter = (node: Node, hosts: Hosts, data: Partial<Data>) => {
  if (hosts.dataOf(node) && hosts.dataOf(node)?.corrupt !== 'database') hosts.store(node, data)
  node.isReady = false
}

/** Accidents that runbooks repair. They hit any number of members. */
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
} satisfies Record<string, (node: Node, hosts: Hosts) => void>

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
    node.journal = undefined
    backups.delete(node)
  },
  'no ssh': node => {
    node.away ??= 'no ssh'
  },
  isolated: (node, { nodes }) => {
    node.blocks = new Set(nodes.filter(peer => peer !== node))
  },
  'cut link': (node, { nodes }) => void node.blocks.add(nodes.at(nodes.indexOf(node) - 1)!),
  'hung disk': (node, { commits }) => {
    node.isHung ||= commits(node)
  },
} satisfies Record<string, (node: Node, hosts: Hosts) => void>

/** Repairs only what the finding names. One edit of the inventory replaces all lost machines, but only on advice. */
export const repair = ({ nodes }: Hosts, { kind, host, next }: Finding): string | undefined => {
  const node = nodes.find(({ name }) => name === host)
  if (!node) return
  if (kind === 'host-unreachable' && node.away === 'gone') {
    if (!adviceText(next).includes('new machine')) return
    for (const other of nodes) if (other.away === 'gone') other.away = undefined
    return 'put new machines in the inventory'
  }
  if (kind === 'host-unreachable') {
    if (node.away === 'off') node.disk.runs = true
    node.away = undefined
    return `bring back ${host}`
  }
  if (kind === 'peer-disconnected' && (node.blocks.size || nodes.some(peer => peer.blocks.has(node)))) {
    node.blocks.clear()
    for (const peer of nodes) peer.blocks.delete(node)
    return `reconnect ${host}`
  }
  if (kind === 'stalled' && node.isHung) {
    node.isHung = false
    return `repair the disk of ${host}`
  }
}
