import type { HostSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../runbooks/etcd/inventory/paths.ts'
import { outputOn } from '../all-settings.ts'
import type { simulatedUsers } from '../clients.ts'
import { BACKUPS, type Backups } from './backups.ts'
import { type Machines, type Node, textOf } from './machines.ts'

/** Returns a function with the output of each script that reads a simulated machine. */
export const createOutputs = (
  { dataOf, leaderOf, entryOf, clusterOf, peersOf, runs, holders, listeners, portState, at }: Machines,
  { snapshots, manifestsOn }: Backups,
  users: ReturnType<typeof simulatedUsers>,
) => {
  const etcdOutput = (m: Node, script: string) => {
    const { cluster, id, revision } = dataOf(m)!
    const { version } = m.process!
    const [leader, { isLearner = false }] = [leaderOf(m), entryOf(m)!]
    const header = { cluster_id: cluster, member_id: id, revision, raft_term: 2 }
    const members = clusterOf(m)!.entries.map(({ id, name, peerUrl, clientUrl, isLearner }) => ({
      ...{ ID: id, name, isLearner },
      ...{ peerURLs: [peerUrl], clientURLs: clientUrl ? [clientUrl] : [] },
    }))
    const list = leader ? JSON.stringify({ header, members }) : ''
    const Status = { header, version, isLearner, leader: leader ? dataOf(leader)!.id : 0, dbSize: m.size }
    if (script.startsWith('member_status'))
      return [
        `id ${id.toString(16)}\nversion ${version}\nhasLeader ${Number(!!leader)}`,
        `isLeader ${Number(leader === m)}\nisLearner ${Number(isLearner)}`,
        `revision ${revision}\napplied ${revision}\nsize ${m.size}\nused 9000000\nquota 2000000000`,
        `compacted ${clusterOf(m)!.compacted ?? 0}\nkeys 0`,
        ...peersOf(m).flatMap(one => (one === m ? [] : `link ${dataOf(one)!.id.toString(16)}`)),
        leader === m ? list : '',
      ].join('\n')
    if (script.startsWith('query_endpoint')) return ['https', JSON.stringify([{ Status }]), list].join('\n')
    if (script.startsWith('probe_commit')) return leader ? '' : 'stalled'
    if (script.startsWith('etcdctl alarm list')) return ''
    if (script.startsWith('health_pages')) return `{"health":"${!!leader}"}`
    if (script.startsWith('etcdctl member list')) return list
    if (script.includes('current_revision')) return String(revision)
    if (script.includes('hashkv')) return JSON.stringify([{ HashKV: { header, hash: 1 } }])
    if (script.includes('get health')) return leader ? JSON.stringify({ header }) : ''
    if (script.includes('--consistency=s')) return JSON.stringify({ header, count: 3 })
    if (script.endsWith('alarm list || exit 1')) return leader ? '' : undefined
    return users.hooks.output!(m, script, undefined as never)
  }

  const output = (m: Node, script: string, host: HostSpec): string | undefined => {
    const [name, ...words] = script.split(' ')
    const survivor = [...m.files].find(([path]) => path.endsWith('.restore/survivor'))?.[1].text
    if (script.startsWith('ip -o addr show')) {
      const own = [0, 1].map(at => `2: eth${at} inet 10.${at}.0.${m.address.split('.')[3]}/24`)
      return [...own, ...(holders().includes(m) ? ['2: eth0 inet 10.0.0.20/32'] : [])].join('\n')
    }
    if (script.startsWith('ip -o route'))
      return `${words[3]} dev eth0 src ${words[3]!.slice(0, 5)}${m.address.slice(5)} uid 0`
    if (script.startsWith('ss -Hltn'))
      return listeners(m)
        .map(
          ([address, port, by]) => `LISTEN 0 128 ${address}:${port} 0.0.0.0:* users:(("${by}",pid=7,fd=3))`,
        )
        .join('\n')
    const [, endpoint] = /\/dev\/tcp\/([\d./]+)/.exec(script) ?? []
    if (endpoint) return portState(m, endpoint) === 'open' ? '' : undefined
    if (name === 'probe_ports') return words.map(one => `${one} ${portState(m, one)}`).join('\n')
    if (name === 'has_socket_client') return 'socat'
    if (script.includes('haproxy_backends') && m.files.has('active haproxy.service'))
      return [...textOf(m, paths.haproxyConfig)!.matchAll(/^ *server (\S+) ([\d.]+):(\d+)/gm)]
        .map(([, name, address, port]) => {
          const isUp = portState(m, `${address}/${port}`) === 'open' && leaderOf(at(address!)!)
          return `${name} ${!isUp ? 'DOWN' : m.drained.includes(name!) ? 'DRAIN' : 'UP'}`
        })
        .join('\n')
    if (name === 'needs_reboot') return 'no'
    if (name === 'pending_upgrades') return ''
    if (name === 'has_raft_snapshot') return m.files.has('raft snapshot') ? '1.snap' : undefined
    if (name === 'available_versions')
      return ['3.5.33', '3.6.17'].map(version => `available ${words[1]} ${version}-1`).join('\n')
    if (script.startsWith('/usr/bin/etcd --version') && m.files.has('package etcd-server'))
      return `etcd Version: ${textOf(m, 'package etcd-server')!.split('-')[0]}`
    if (script.includes('"cluster-id"')) return dataOf(m)?.cluster.toString(16)
    if (name === 'restored_wal' && (dataOf(m)?.revision ?? 0) > 1e6) return m.runs ? 'written' : 'untouched'
    if (name === 'saved_survivor') return survivor
    if (script.startsWith('test -e ') && m.files.has(script.slice(8))) return ''
    if (script.startsWith(`ignore_missing ls -d ${BACKUPS}`))
      return manifestsOn(m)[0] && JSON.parse(manifestsOn(m)[0]!).file
    if (script.startsWith(`directory=${BACKUPS}`)) return manifestsOn(m).join('\n')
    if (/^cat \S+\.db$/.test(script)) {
      const [sum] = /[0-9a-f]{64}/.exec(`${script} ${textOf(m, words[0]!)} ${survivor}`)!
      return snapshots.get(sum)!.bytes.toString('latin1')
    }
    if (script.includes('.removed-*')) return [...m.files.keys()].find(path => path.includes('.removed-'))
    const own = runs(m) ? etcdOutput(m, script) : undefined
    if (own !== undefined) return own
    if (name === 'probe_commit') return 'unknown'
    if (/^(member_status|query_endpoint|auth_state)/.test(script)) return ''
    return outputOn(m, script, host)
  }

  return output
}
