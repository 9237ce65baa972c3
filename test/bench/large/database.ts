import { randomBytes } from 'node:crypto'
import { retry } from 'zx'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { url } from '../../../runbooks/etcd/inventory/formats.ts'
import type { Identity } from '../../reliability/load/gateway.ts'
import { grpc } from '../../reliability/load/grpc.ts'
import { base64 } from '../../reliability/load/kv.ts'

/** With the default of etcd 3.5, the raft log would keep all the data in memory, and each start would replay it. */
export const SNAPSHOT_COUNT = 1000

/** About the size of a Kubernetes pod. */
const VALUE_BYTES = 3500
const KEYS_PER_TRANSACTION = 125
const KEYS_PER_DELETE = 10_000

/** The keys are numbered from 0, with eight digits. */
export const keyOf = (index: number): string => `/fill/${String(index).padStart(8, '0')}`
const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make)

type Status = {
  header: { member_id: string; revision: string }
  leader: string
  raftTerm: string
  dbSize: string
  dbSizeInUse: string
}

/** Fills and fragments the database of a cluster. All sizes are in bytes. */
export const databaseOf = (cluster: ClusterSpec, identity: Identity) => {
  const send = grpc(identity)
  // The first attempt may use a connection from before a restart.
  const call = (endpoint: string, path: string, body = {}) =>
    retry(2, () => send(endpoint, path, body, { timeout: 300_000 }))
  const members = () =>
    Promise.all(
      cluster.members.map(async host => {
        const endpoint = url('https', host.address, cluster.etcd.clientPort)
        const { header, leader, raftTerm, dbSize, dbSizeInUse } = (await call(
          endpoint,
          '/v3/maintenance/status',
        )) as Status
        const isLeader = header.member_id === leader
        return {
          host,
          endpoint,
          isLeader,
          revision: header.revision,
          term: Number(raftTerm),
          size: Number(dbSize),
          used: Number(dbSizeInUse),
        }
      }),
    )
  const leader = () =>
    retry(30, 1000, async () => {
      const member = (await members()).find(({ isLeader }) => isLeader)
      if (!member) throw new Error('the cluster has no leader')
      return member
    })
  let keys = 0

  const fill = async (valueBytes: number, isFull: () => Promise<boolean>) => {
    const { endpoint } = await leader()
    const put = (keys: string[], valueBytes: number) => {
      const success = keys.map(key => ({ request_put: { key: base64(key), value: randomBytes(valueBytes) } }))
      return retry(5, 1000, () => call(endpoint, '/v3/kv/txn', { success }))
    }
    const newKeys = () => times(KEYS_PER_TRANSACTION, () => keyOf(keys++))
    while (!(await isFull())) await Promise.all(times(10, () => put(newKeys(), valueBytes)))
    // Force a raft snapshot, so that no start replays the large transactions.
    for (let written = 0; written <= SNAPSHOT_COUNT; written += 10)
      await Promise.all(times(10, () => put(['/small'], 1)))
  }

  /** Deletes the first `count` keys, and returns the revision before. */
  const deleteKeys = async (count: number) => {
    const { endpoint, revision } = await leader()
    for (let from = 0; from < count; from += KEYS_PER_DELETE) {
      const to = Math.min(count, from + KEYS_PER_DELETE)
      await call(endpoint, '/v3/kv/deleterange', { key: base64(keyOf(from)), range_end: base64(keyOf(to)) })
    }
    return revision
  }

  return {
    /** Each election raises the raft term. */
    term: async () => (await leader()).term,

    leader: async () => (await leader()).host,

    follower: async () => (await members()).find(({ isLeader }) => !isLeader)!.host,

    size: async () => Math.max(...(await members()).map(({ size }) => size)),

    growTo: (size: number) => fill(VALUE_BYTES, async () => (await leader()).used >= size),

    addKeys: (count: number, valueBytes: number) => fill(valueBytes, async () => keys >= count),

    deleteKeys,

    /** Deletes keys and compacts, until every member has about this much free space in its file. */
    free: async (space: number) => {
      const { endpoint, used } = await leader()
      await deleteKeys(Math.ceil((keys * space) / used))
      await call(endpoint, '/v3/kv/compaction', { revision: (await leader()).revision, physical: true })
      await retry(240, 500, async () => {
        const late = (await members()).find(({ size, used }) => size - used < 0.95 * space)
        if (late)
          throw new Error(`the compaction freed only ${late.size - late.used} bytes on ${late.host.name}`)
      })
    },
  }
}

export type Database = ReturnType<typeof databaseOf>
