import type { Unit } from '../../../lib/ssh/batch.ts'
import { configFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { QUOTA } from '../etcd.ts'
import { addressesOf, canConnect, isFull, type Node, type Raft, versionOf } from './raft.ts'

// What systemd and etcd report about a simulated member.

/** The properties of etcd.service that depend on etcd. */
export const unitOf = (raft: Raft, node: Node): Unit => {
  if (!node.disk.runs) return { ActiveState: 'inactive' }
  if (!raft.runs(node)) return { ActiveState: 'activating', SubState: 'auto-restart', Result: 'exit-code' }
  return { ActiveState: node.isReady ? 'active' : 'activating', MainPID: '7', Result: 'success' }
}

/** The output of a script that queries a running etcd. */
export const etcdOutput = (raft: Raft, node: Node, script: string): string | undefined => {
  const version = versionOf(node)
  const { cluster, id, writes, bump, garbage } = raft.dataOf(node)!
  const size = isFull(raft.dataOf(node)) ? QUOTA : 20480
  const alarm = raft.clusterOf(node)!.hasAlarm ? `memberID:${id} alarm:NOSPACE` : ''
  const commits = raft.commits(node)
  // A member with a hung disk keeps reporting a leader.
  const leader = raft.leaderOf(node) ?? (node.isHung ? raft.nodes.find(peer => peer !== node) : undefined)
  const { isLearner = false } = raft.entryOf(node)!
  const header = { cluster_id: cluster, member_id: id, revision: writes + bump, raft_term: 2 }
  const scheme = node.disk.files.get(configFile)?.text?.includes('client-transport-security')
    ? 'https'
    : 'http'
  const members = raft.clusterOf(node)!.entries.map(({ id, node, address, hasStarted, isLearner }) => ({
    ID: id,
    name: hasStarted ? node.name : '',
    peerURLs: [`${scheme}://${address}:2380`],
    clientURLs: hasStarted ? [`${scheme}://${node.address}:2379`] : [],
    isLearner,
  }))
  const list = commits ? JSON.stringify({ header, members }) : ''

  if (script.startsWith('member_status'))
    return [
      `id ${id.toString(16)}`,
      `version ${version}`,
      `hasLeader ${Number(leader !== undefined)}`,
      `isLeader ${Number(leader === node)}`,
      `isLearner ${Number(isLearner)}`,
      `revision ${header.revision}`,
      `applied ${writes}`,
      `size ${size}`,
      `used ${garbage === 'kept' ? size : 20480}`,
      `quota ${QUOTA}`,
      `compacted ${garbage === 'compacted' || garbage === 'removed' ? header.revision : 0}`,
      ...raft
        .peersOf(node)
        .flatMap(peer => (peer === node ? [] : `link ${raft.dataOf(peer)!.id.toString(16)}`)),
      leader === node ? list : '',
    ].join('\n')
  if (script.startsWith('query_endpoint')) {
    if (!node.isReady) return 'none\ncontext deadline exceeded'
    const errors = alarm ? [alarm] : []
    const Status = { header, version, isLearner, errors, leader: leader ? (raft.dataOf(leader)?.id ?? 1) : 0 }
    return [scheme, JSON.stringify([{ Status }]), list].join('\n')
  }
  if (script.startsWith('probe_commit')) return commits ? alarm : node.isReady ? 'stalled' : 'unknown'
  if (script.startsWith('etcdctl alarm list')) return alarm
  if (script.startsWith('health_pages')) return `{"health":"${commits}"}`
  if (script.startsWith('etcdctl member list')) return list
  if (script.includes('current_revision')) return String(header.revision)
  const [, hashed] = /hashkv .*--rev (\d+)/.exec(script) ?? []
  if (hashed)
    return JSON.stringify([
      { HashKV: { header, hash: Math.min(Number(hashed) || header.revision, header.revision) } },
    ])
  if (script.includes('get health')) return commits ? JSON.stringify({ header }) : ''
  if (script.includes('--consistency=s')) return JSON.stringify({ header, count: writes })
  if (script.endsWith('alarm list || exit 1'))
    return raft.peersOf(node).some(peer => script.includes(peer.address) && raft.commits(peer))
      ? ''
      : undefined
}

/** The output of `probe_ports` for all peer ports. */
export const peerPorts = (raft: Raft, node: Node): string =>
  raft.nodes
    .flatMap(peer =>
      [peer.address, ...(peer.former?.addresses ?? [])].map(address => {
        if (!canConnect(node, peer) || !addressesOf(peer).includes(address)) return `${address}/2380 filtered`
        return `${address}/2380 ${raft.runs(peer) ? 'open' : 'refused'}`
      }),
    )
    .join('\n')

/** The output of `probe_ports` for one client port. It is open if the peer port is. */
export const clientPort = (raft: Raft, node: Node, address: string): string =>
  `${address}/2379 ${peerPorts(raft, node).split('\n').includes(`${address}/2380 open`) ? 'open' : 'filtered'}`
