import { basename, join } from 'node:path'
import { listManifests, type Manifest } from '../../../runbooks/etcd/backup/manifest.ts'
import type { ClusterSpec, HostSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../backups.ts'
import { dataFunctions, entry } from '../data-functions.ts'
import { processOn } from '../etcd.ts'
import { loaded, withMembers } from '../inventory.ts'
import { type Machine, put, type ShellFunctions } from '../machine.ts'
import { type More, simulate } from '../simulation.ts'
import { started } from '../started.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { clientPort, etcdOutput, peerPorts, unitOf } from './answers.ts'
import { addressesOf, type Data, type Node, simulateRaft } from './raft.ts'

export type Hosts = ReturnType<typeof withRaft>

/** The only other version that a restore can use. */
export const NEXT_VERSION = '3.7.1'

/** The time of the first backup. */
const START = Date.now() - 86_400_000

/** Clusters that 01 to 04 have set up, by size. Each disaster gets a copy of their files. */
const templates = new Map<number, ReturnType<typeof started>>()

/** A serving cluster without TLS, whose shell commands act on the raft model. The last `leaving` nodes are not `members`. */
export const simulateHosts = async (staying: number, leaving = 0) => {
  const size = staying + leaving
  const spec = loaded(
    withMembers(...Array.from({ length: size }, (_, at) => `etcd${at + 1}: 10.0.0.${at + 11}`)),
  )[0]!
  spec.etcd.version = '3.6.17' // Older than NEXT_VERSION.
  if (!templates.has(size)) templates.set(size, started(structuredClone(spec)))
  const template = await templates.get(size)!
  spec.backup.fetchTo = temporaryFolder()
  spec.pki.directory = join(spec.backup.fetchTo, 'pki')
  const hosts = withRaft(spec, template.machines)
  return { ...hosts, members: hosts.nodes.slice(0, staying) }
}

/** Copies the machines of a serving cluster, and runs the raft model on them. */
export const withRaft = (
  spec: ClusterSpec,
  machines: Map<string, Machine>,
  create = (more: More) => simulate(spec, more),
) => {
  const nodeOf = (host: Pick<HostSpec, 'name'>): Node => nodes.find(({ name }) => name === host.name)!
  const backups = new Map<Node, Manifest[]>()
  /** By SHA-256. */
  const snapshots = new Map<string, { bytes: Buffer; data: Data }>()
  /** The flags of each restore. The position gives its cluster ID. */
  const restores: string[] = []
  let nextMemberId = 1000

  const saveSnapshot = (node: Node, directory?: string, data = raft.dataOf(node)!): Manifest => {
    const at = new Date(START + 3_600_000 * snapshots.size + (node.skew ?? 0)).toISOString()
    const about = { revision: data.writes + data.bump, clusterId: String(data.cluster), member: node.name }
    const { bytes, manifest } = snapshotOf(
      snapshots.size,
      { ...about, at, version: spec.etcd.version },
      directory,
    )
    snapshots.set(manifest.sha256, { bytes, data })
    return manifest
  }
  const survivorFile = (node: Node) => `${paths.restoreStaging(spec, node)}/survivor`

  const start = (node: Node) => {
    node.disk.runs = true
    node.disk.startedWith = processOn(node.disk)
    if (node.disk.startedWith.join().includes('force-new-cluster'))
      throw new Error(`${node.name} was started with force-new-cluster`)
    node.disk.files.delete(survivorFile(node))
    put(node.disk, paths.startedLink, [], { type: 'link', modified: 1 })
    if (raft.dataOf(node)) return
    for (const peer of nodes.filter(raft.commits)) {
      const added = raft.clusterOf(peer)!.entries.find(entry => entry.node === node && !entry.hasStarted)
      if (!added) continue
      raft.store(node, { ...raft.dataOf(peer), id: added.id, writes: 0 })
      return put(node.disk, paths.walFilesDirectory(spec, node), [])
    }
    throw new Error(`${node.name} was started empty, and no cluster expects it`)
  }

  const etcdctl = (node: Node, words: string[]) => {
    if (!raft.commits(node)) return 'context deadline exceeded'
    const cluster = raft.clusterOf(node)!
    const target = cluster.entries.find(({ id }) => words.includes(id.toString(16)))
    if (words.includes('put') && cluster.hasAlarm) return 'mvcc: database space exceeded'
    if (words.includes('compact')) cluster.isCompacted = true
    if (words.includes('defrag') && raft.dataOf(node)!.garbage === 'compacted')
      raft.store(node, { garbage: 'removed' })
    if (words.includes('disarm')) cluster.hasAlarm = false
    if (words.includes('update')) (target ?? raft.entryOf(node)!).address = node.address
    if (words.includes('remove')) cluster.entries = cluster.entries.filter(entry => entry !== target)
    if (words.includes('promote')) target!.isLearner = false
    if (words.includes('move-leader')) cluster.leader = target!.node
    if (!words.includes('add')) return
    if (cluster.entries.some(entry => entry.isLearner)) return 'too many learner members in cluster'
    if (cluster.entries.some(entry => !raft.peersOf(node).includes(entry.node))) return 'unhealthy cluster'
    const added = nodeOf({ name: words[words.indexOf('add') + 1]! })
    cluster.entries.push({
      id: nextMemberId++,
      node: added,
      address: added.address,
      hasStarted: false,
      isLearner: true,
    })
  }

  const etcdutl = (node: Node, [, verb, copy = '', ...words]: string[]) => {
    if (copy.endsWith('survivor.db')) return
    const { writes, bump } = snapshots.get(basename(copy, '.db'))!.data
    if (verb === 'status') return { stdout: `{"revision":${writes + bump}}` }
    const flag = (name: string) => words.find(word => word.startsWith(`--${name}=`))!.slice(name.length + 3)
    const restore = `${copy.slice(-20)} ${flag('initial-cluster-token')} ${flag('initial-cluster')}`
    if (!restores.includes(restore)) restores.push(restore)
    const cluster = restores.indexOf(restore) + 2
    const id = raft.form(
      cluster,
      nodes.filter(({ name }) => restore.includes(`${name}=`)),
      node,
    )
    const data: Data = { cluster, id, writes, bump: bump + Number(flag('bump-revision')) }
    node.disk.files.set(`${flag('data-dir')}/member`, entry(JSON.stringify(data)))
    node.disk.files.set(spec.etcd.walBase ? flag('wal-dir') : `${flag('data-dir')}/member/wal`, entry())
  }

  const commands: Record<string, (node: Node, words: string[]) => unknown> = {
    'systemctl start etcd.service': start,
    'systemctl restart etcd.service': start,
    'systemctl start etcd-backup.timer': ({ disk }) => {
      disk.files.delete('paused')
      put(disk, 'active etcd-backup.timer', [])
    },
    'systemctl kill': () => {},
    'systemctl stop etcd.service': node => {
      if (node.isHung) return 'etcd does not stop'
      node.disk.runs = false
    },
    wait_joined: async node => {
      // The other members may still be starting.
      for (let turn = 0; turn < 9 && !node.isReady; turn++) await new Promise(setImmediate)
      return node.isReady ? undefined : 'etcd.service is not ready'
    },
    etcdctl,
    until_ok: etcdctl,
    retry_unless: etcdctl,
    must_print: etcdctl,
    [paths.binary(spec, 'etcdutl')]: etcdutl,
    [`${paths.releaseDirectory(spec, NEXT_VERSION)}/etcdutl`]: etcdutl,
    'systemctl start etcd-backup.service': node =>
      backups.set(node, [saveSnapshot(node), ...(backups.get(node) ?? [])]),
    pin_backup: (node, [, staging, sum]) => put(node.disk, `${staging}/${sum}.db`, []),
    save_survivor: node => {
      if (raft.dataOf(node)!.corrupt === 'database') return 'invalid database'
      const { sha256, size, revision } = saveSnapshot(node)
      put(node.disk, survivorFile(node), [], {
        text: JSON.stringify({ sha256, size, status: { hash: 1, revision } }),
      })
    },
  }
  const functions: ShellFunctions = { ...dataFunctions }
  for (const [name, command] of Object.entries(commands))
    functions[name] = (_, words, host) => {
      if (!nodeOf(host)) return
      const failure = command(nodeOf(host), words)
      raft.settle()
      return failure
    }

  const output = (node: Node, script: string): string | undefined => {
    const survivor = node.disk.files.get(survivorFile(node))?.text
    const own = backups.get(node) ?? []
    if (script.includes('"cluster-id"')) return raft.dataOf(node)?.cluster.toString()
    if (/^(last_start|newest_json_lines|last_etcd_errors)/.test(script)) return node.journal
    if (script.startsWith('ip -o addr'))
      return addressesOf(node)
        .map(one => `2: eth0 inet ${one}/24`)
        .join('\n')
    if (script.startsWith('ip -o route')) return `dev eth0 src ${node.address} uid 0`
    const [, address] = /^probe_ports (\S+)\/2379$/.exec(script) ?? []
    if (address) return clientPort(raft, node, address)
    if (script.startsWith('probe_ports')) return peerPorts(raft, node)
    if (script.startsWith('restored_wal') && raft.dataOf(node)?.bump)
      return node.disk.runs ? 'written' : 'untouched'
    if (script.startsWith('saved_survivor')) return survivor
    if (script.startsWith('test -e ') && node.disk.files.has(script.slice(8))) return ''
    if (script.startsWith(`ignore_missing ls -d ${paths.backupDirectory(spec)}`)) return own[0]?.file
    if (script === listManifests(spec)) return own.map(manifest => JSON.stringify(manifest)).join('\n')
    if (/^cat \S+\.db$/.test(script)) {
      const backup = own.find(({ file }) => script.endsWith(`/${file}`))
      const sha256 = backup?.sha256 ?? /[0-9a-f]{64}/.exec(`${script} ${survivor}`)![0]
      return snapshots.get(sha256)!.bytes.toString('latin1')
    }
    if (raft.runs(node)) return etcdOutput(raft, node, script)
    if (script.startsWith('probe_commit')) return 'unknown'
    if (/^(member_status|query_endpoint)/.test(script)) return ''
  }

  const simulation = create({
    functions,
    output: (_, script, host) => host && output(nodeOf(host), script),
    query: (host, query) => {
      if (!nodeOf(host)) return
      const { skew = 0, unmounted } = nodeOf(host)
      if (query === 'clock') return { offsetMs: skew, uncertaintyMs: 0 }
      if (query === 'text /etc/fstab' && unmounted) return `LABEL=data ${spec.etcd.dataBase} ext4 nofail 0 2`
      if (query !== `unit ${paths.UNIT}`) return
      const isEnabled = nodeOf(host).disk.files.has(`enabled ${paths.UNIT}`)
      return { ...unitOf(raft, nodeOf(host)), UnitFileState: isEnabled ? 'enabled' : '' }
    },
  })
  for (const [name, machine] of machines) simulation.machines.set(name, structuredClone(machine))
  const nodes: Node[] = spec.members.map(host => ({
    ...host,
    disk: simulation.machines.get(host.machine)!,
    blocks: new Set(),
  }))
  const raft = simulateRaft(spec, nodes)
  for (const node of nodes)
    raft.store(node, { cluster: 1, id: raft.form(1, nodes, node), writes: 10, bump: 0 })
  raft.settle()
  /** The backups of this cluster on the operator's machine. */
  const fetched = [saveSnapshot(nodes[0]!, spec.backup.fetchTo)]
  return { ...raft, members: nodes, spec, simulation, backups, fetched, saveSnapshot }
}
