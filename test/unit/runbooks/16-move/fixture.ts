import move from '../../../../runbooks/16-move.ts'
import { restorable } from '../09-restore/restorable.ts'

/** etcd1 is the only old member. The inventory lists three prepared machines, so the included runbooks are left out. */
export const beforeMove = (v2 = 'none', style?: 'flags', clientPort = 'open') => {
  const w: ReturnType<typeof restorable> = restorable(4, undefined, {
    output: (_, script) => {
      if (script === 'v2_keys_at https://10.0.0.11:2379') return v2
      if (script === 'probe_ports 10.0.0.11/2379') return `10.0.0.11/2379 ${clientPort}`
      const list = w.memberList(w.cluster.members[0]!)
      const Status = { header: JSON.parse(list).header, version: w.cluster.etcd.version, leader: '1' }
      if (/^etcdctl_over .* member list/.test(script)) return list
      if (/^etcdctl_over .* endpoint status/.test(script) && w.machines.get('etcd1')!.runs)
        return JSON.stringify([{ Status }])
      if (script.startsWith('quota_at')) return '2e9'
    },
  })
  const members = w.cluster.members.slice(1)
  for (const host of members) {
    w.wipe(host.name)
    w.furnish(host, false)
    w.listed.get('old')!.delete(host.name)
  }
  const pki = { ...w.cluster.pki, guardPeers: false }
  const etcd = { ...w.cluster.etcd, ...(style && { style }) }
  const inventory = {
    ...w.cluster,
    etcd,
    members,
    pki,
    runState: { oldClusterUrl: 'https://10.0.0.11:2379' },
  }
  const alone: typeof move = { ...move, script: run => move.script({ ...run, include: async () => {} }) }
  return { ...w, inventory, move: (words: string[]) => w.run(alone, words, inventory) }
}

/** The same machines after 16-move. */
export const afterMove = async () => {
  const w = beforeMove()
  await w.move([])
  return w
}
