import { memoize } from '../../../lib/util/functions.ts'
import type { ClusterSpec, HostSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import {
  configFile,
  dataDirectory,
  unitFile,
  walFilesDirectory,
} from '../../../runbooks/etcd/inventory/paths.ts'
import { minorNumber } from '../../../runbooks/etcd/inventory/releases.ts'
import { type Machine, put } from '../machine.ts'

// A model of elections and replication. It shares no logic with the diagnosis that it tests.

/** The content of a data directory. `writes` counts the client writes in it. Its revision is `writes + bump`. */
export type Data = {
  cluster: number
  id: number
  writes: number
  bump: number
  corrupt?: 'wal' | 'database' | 'unknown'
  /** Old revisions fill the database up to its quota. A compaction lets a defragmentation remove them. */
  garbage?: 'kept' | 'compacted' | 'removed'
}

/** An entry of the member list. `matched`: the writes that the member has acknowledged to the current leader. */
type Entry = {
  id: number
  node: Node
  address: string
  hasStarted: boolean
  isLearner?: boolean
  matched?: number
}

/** A member's machine. `disk.runs` means that the unit is started, even if etcd keeps crashing. */
export type Node = HostSpec & {
  disk: Machine
  /** The peers that this machine's firewall blocks. */
  blocks: Set<Node>
  away?: 'off' | 'gone' | 'no ssh'
  isHung?: boolean
  /** Milliseconds by which its clock is wrong. With a clock that is behind, it rejects its peers' certificates. */
  skew?: number
  /** The addresses that its machine had before, and whether the operator has added them again. */
  former?: { addresses: string[]; areBack: boolean }
  /** The files on a data disk that is not mounted. */
  unmounted?: Machine['files']
  /** etcd has had a leader since its start. */
  isReady?: boolean
  /** The last fatal error in the journal. */
  journal?: string
}

// These log lines are from etcd 3.5.30. The line about a downgrade is shortened.
const FATAL = {
  wal: '{"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch"}',
  database: '{"level":"panic","msg":"failed to open database","error":"invalid database"}',
  unknown: 'fatal error: fault',
  bind: '{"level":"fatal","msg":"discovery failed","error":"bind: cannot assign requested address"}',
  downgrade:
    '{"level":"fatal","msg":"invalid downgrade; server version is lower than determined cluster version"}',
  setBack: 'panic: tocommit(37) is out of range [lastIndex(17)]',
}

// One election reads these files hundreds of times.
const versionIn = memoize(unit => /\/([\d.]+)\/etcd /.exec(unit)?.[1] ?? '3.0.0')
const parseData = memoize((text): Data => Object.freeze(JSON.parse(text)))

export const isOn = ({ away }: Node) => away !== 'off' && away !== 'gone'
export const canConnect = (a: Node, b: Node) => isOn(a) && isOn(b) && !a.blocks.has(b) && !b.blocks.has(a)

export const addressesOf = ({ address, former }: Node) => [
  address,
  ...(former?.areBack ? former.addresses : []),
]
/** The version of etcd in the unit. */
export const versionOf = ({ disk }: Node) => versionIn(disk.files.get(unitFile)?.text ?? '')
export const isFull = (data?: Data) => data?.garbage === 'kept' || data?.garbage === 'compacted'

export type Raft = ReturnType<typeof simulateRaft>

/** Call `settle` after each change to a node. */
export const simulateRaft = (spec: ClusterSpec, nodes: Node[]) => {
  const minorOfData = minorNumber(spec.etcd.version)
  /** By cluster ID. Each restore adds a cluster. */
  const clusters = new Map<
    number,
    { entries: Entry[]; leader?: Node; hasAlarm?: boolean; isCompacted?: boolean }
  >()

  const dataOf = (node: Node): Data | undefined => {
    const text = node.disk.files.get(`${dataDirectory(spec, node)}/member`)?.text
    return text ? parseData(text) : undefined
  }
  const store = (node: Node, data: Partial<Data>) =>
    put(node.disk, `${dataDirectory(spec, node)}/member`, [], {
      text: JSON.stringify({ ...dataOf(node), ...data }),
    })
  const writesOf = (node: Node) => dataOf(node)?.writes ?? 0
  const clusterOf = (node: Node) => clusters.get(dataOf(node)?.cluster ?? 0)
  const entryOf = (node: Node) => clusterOf(node)?.entries.find(({ id }) => id === dataOf(node)?.id)

  const listensOn = (node: Node) =>
    addressesOf(node).find(address => node.disk.files.get(configFile)?.text?.includes(`//${address}:2380`))
  /** One direction is enough, so one of two members must be at its address in the member list. */
  const canTalk = (a: Node, b: Node) =>
    a === b ||
    (canConnect(a, b) &&
      [a, b].every(({ skew = 0 }) => skew >= 0) &&
      [a, b].some(node => entryOf(node)?.address === listensOn(node)))

  const crashOf = (node: Node): string | undefined => {
    if (!dataOf(node) || !node.disk.files.has(walFilesDirectory(spec, node)))
      return 'the unit does not start an empty member'
    const [{ corrupt }, { leader }, entry] = [dataOf(node)!, clusterOf(node)!, entryOf(node)]
    if (!listensOn(node)) return FATAL.bind
    if (minorNumber(versionOf(node)) < minorOfData) return FATAL.downgrade
    if (corrupt) return FATAL[corrupt]
    if (!entry) return 'the member has been permanently removed from the cluster'
    if (leader && canTalk(node, leader) && writesOf(node) < (entry.matched ?? 0)) return FATAL.setBack
  }
  const runs = (node: Node) => node.disk.runs && !crashOf(node)
  /** The running members that a node is connected to, including itself. */
  const peersOf = (node: Node) =>
    runs(node)
      ? nodes.filter(peer => runs(peer) && clusterOf(peer) === clusterOf(node) && canTalk(node, peer))
      : []
  /** A member neither votes for nor follows a member with a shorter log (Raft paper, section 5.4.1). */
  const followersOf = (node: Node) =>
    peersOf(node).filter(peer => !peer.isHung && writesOf(peer) <= writesOf(node))
  const canLead = (node: Node) => {
    const voters = clusterOf(node)?.entries.flatMap(entry => (entry.isLearner ? [] : entry.node)) ?? []
    const votes = followersOf(node).filter(peer => voters.includes(peer))
    return votes.includes(node) && 2 * votes.length > voters.length
  }
  const leaderOf = (node: Node) => peersOf(node).find(peer => peer === clusterOf(node)?.leader)
  const commits = (node: Node) => {
    const leader = leaderOf(node)
    return leader !== undefined && followersOf(leader).includes(node)
  }

  const settle = () => {
    for (const cluster of clusters.values()) {
      const isElectable = (node: Node) => clusterOf(node) === cluster && canLead(node)
      if (!cluster.leader || !isElectable(cluster.leader)) {
        for (const entry of cluster.entries) entry.matched = 0
        cluster.leader = nodes.toSorted((a, b) => writesOf(b) - writesOf(a)).find(isElectable)
      }
      if (!cluster.leader) continue
      const writes = writesOf(cluster.leader)
      for (const node of followersOf(cluster.leader)) {
        store(node, { writes })
        // A compaction is a raft entry, but each member defragments its own file.
        if (dataOf(node)!.garbage === 'kept' && cluster.isCompacted) store(node, { garbage: 'compacted' })
        cluster.hasAlarm ||= isFull(dataOf(node))
        Object.assign(entryOf(node)!, { matched: writes, hasStarted: true })
        Object.assign(node, { isReady: true, journal: undefined })
      }
    }
    for (const node of nodes.filter(node => !runs(node))) {
      node.isReady = false
      if (node.disk.runs) node.journal = crashOf(node)
    }
  }

  /** Registers a cluster with these members, and returns the member ID of `self`. */
  const form = (cluster: number, members: Node[], self: Node) => {
    const idOf = (node: Node) => 100 * cluster + nodes.indexOf(node)
    clusters.set(cluster, {
      entries: members.map(node => ({ id: idOf(node), node, address: node.address, hasStarted: true })),
    })
    return idOf(self)
  }

  return {
    nodes,
    dataOf,
    store,
    writesOf,
    clusterOf,
    entryOf,
    runs,
    peersOf,
    leaderOf,
    commits,
    settle,
    form,
  }
}
