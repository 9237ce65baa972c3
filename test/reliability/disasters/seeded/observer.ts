import { endpointsOf, through } from '../../load/endpoints.ts'
import { base64, behind, put, type RangeAnswer, unbase64 } from '../../load/kv.ts'
import { shell, type Testbed } from '../../testbed.ts'
import { dataOf } from '../lab/faults.ts'

const PREFIX = '/seeded/'
/** The key with this number. Its fixed length makes it easy to find in a file. */
export const keyOf = (number: number): string => PREFIX + String(number).padStart(5, '0')

/** A member as etcd and its disk show it. `keys` has the keys of both. The IDs are missing if etcd does not answer. */
export type Observed = {
  host: string
  keys: string[]
  clusterId?: string
  memberId?: string
  /** Its member list has its ID as a voter with its own address. */
  isVoter?: boolean
  listSize?: number
  /** It has its data, settings and certificates. */
  hasFiles: boolean
}

type MemberList = {
  header: { cluster_id: string; member_id: string }
  members: { ID: string; peerURLs: string[]; isLearner?: boolean }[]
}

const TIMEOUT_MS = 2500

/** Without a database, etcd replays the write-ahead log. The rest of that file is preallocated. */
const readDisk = (host: string) => `cd ${dataOf(host)}/member || exit 0
  { cat snap/db || head -c 2000000 wal/*.wal; } | grep -aoE '${PREFIX}[0-9]{5}' || :
  if ls snap/db wal/*.wal /etc/etcd/etcd.yaml /etc/etcd/ssl/peer/tls.key >/dev/null; then echo complete; fi`

/** A client of each member. It uses only etcd's API and grep, and none of the runbooks' reads. */
export const observerOf = async (testbed: Testbed) => {
  const endpoints = await endpointsOf({ inventory: testbed.lab.inventory })
  const call = async <T>(host: string, request: readonly [string, unknown]) => {
    const member = endpoints.members.find(({ name }) => name === host)!
    const limits = { timeout: TIMEOUT_MS, signal: AbortSignal.timeout(TIMEOUT_MS) }
    return (await through(endpoints, member, 'https', request, limits).catch(() => undefined)) as
      | T
      | undefined
  }
  const memberList = (host: string) => call<MemberList>(host, ['/v3/cluster/member/list', {}])
  const memberId = async (host: string) => (await memberList(host))?.header.member_id

  /** Undefined if the read fails. */
  const read = async (host: string, { serializable = false } = {}) => {
    const range = { key: base64(PREFIX), range_end: base64(behind(PREFIX)), serializable }
    const answer = await call<RangeAnswer>(host, ['/v3/kv/range', range])
    return answer && (answer.kvs ?? []).map(({ key }) => unbase64(key))
  }

  const observe = async (host: string): Promise<Observed> => {
    const [list, served, disk] = await Promise.all([
      memberList(host),
      read(host, { serializable: true }),
      shell(testbed, host, readDisk(host)),
    ])
    const own = list?.members.find(({ ID }) => ID === list.header.member_id)
    const stored = disk.split('\n').filter(line => line.startsWith(PREFIX))
    return {
      host,
      keys: [...new Set([...(served ?? []), ...stored])].sort(),
      clusterId: list?.header.cluster_id,
      memberId: list?.header.member_id,
      isVoter: own && !own.isLearner && own.peerURLs.includes(`https://${testbed.address(host)}:2380`),
      listSize: list?.members.length,
      hasFiles: disk.includes('complete'),
    }
  }

  return {
    read,
    memberId,
    observe: () => Promise.all(testbed.members.map(observe)),
    /** Whether etcd acknowledged the key. */
    write: async (host: string, key: string) => Boolean(await call(host, put(key, 'value'))),
    /** Whether it worked. Only the leader accepts this request. */
    makeLeader: async (host: string) => {
      const request = ['/v3/maintenance/transfer-leadership', { targetID: await memberId(host) }] as const
      return (await Promise.all(testbed.members.map(member => call(member, request)))).some(Boolean)
    },
  }
}

export type Observer = Awaited<ReturnType<typeof observerOf>>
