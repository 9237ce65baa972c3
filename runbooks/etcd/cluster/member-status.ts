import { asWord, HEX_ID, hasForm, VERSION, validUrls } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter } from '../../../lib/util/text.ts'
import { type Flags, quotaLimit } from '../config/etcd-yaml.ts'
import { flagsIn } from '../config/styles.ts'
import { dataDirectory, settingsFiles, walFilesDirectory } from '../inventory/paths.ts'
import { probeTimeout } from '../inventory/probe-timeout.ts'
import { type ListedMember, type MemberList, readEndpointStatus, readMemberList } from './etcdctl-json.ts'

/** What etcd reports about a member that has a leader. IDs are in hex. */
export type MemberStatus = {
  id: string
  version: string
  isLeader: boolean
  isLearner: boolean
  /** The raft index that the member has applied. */
  applied: number
  revision: number
  /** The revision of the last compaction. */
  compacted: number
  /** The current keys. Only the metrics have this number. */
  keys?: number
  /** Bytes: the database file, the part of it that is in use, and its limit, which can be infinite. */
  size: number
  used: number
  quota: number
  /** The IDs of the connected peers. */
  links: string[]
  /** Only the leader is asked for it, because etcdctl is slow to start. */
  list?: MemberList
}

/** A status with an invalid field counts as unreadable. `wrongAnswer` is the reason. */
export type StatusReading = { status?: MemberStatus; wrongAnswer?: string; isFrozen?: boolean }

/** Why a member's report of itself cannot be used. Its version and its ID reach the commands for other members. */
export const wrongAnswerIn = (version: string, id: string): string | undefined => {
  if (!hasForm(version, VERSION)) return `etcd reports the invalid version “${asWord(version)}”`
  if (!hasForm(id, HEX_ID)) return `etcd reports the invalid member ID “${asWord(id)}”`
}

const checked = (status: MemberStatus): StatusReading => {
  const wrongAnswer = wrongAnswerIn(status.version, status.id)
  return { status: wrongAnswer ? undefined : status, wrongAnswer }
}

const readMetrics = (host: Host) =>
  host.output(sh`member_status ${host.cluster.etcd.metricsPort} etcdctl member list -w json`)

/** Undefined if etcdctl gets no answer. The member then has no status, so no step relies on it. */
const askStatus = async (host: Host, etcdctl: string[]) =>
  (await host.tryOutput(sh`${etcdctl} endpoint status -w json && { ${etcdctl} member list -w json || :; }`))
    .text

/** False if the metrics cannot be read. A missing status alone does not prove that the member has no leader. */
export const reportsNoLeader = async (host: Host): Promise<boolean> =>
  linesAfter(await readMetrics(host), 'hasLeader ')[0] === '0'

/** Whether the running etcd has a deleted database open. Another file can have its name. */
export const usesDeletedDatabase = async (host: Host): Promise<boolean> =>
  linesAfter(await readMetrics(host), 'databaseDeleted ').length > 0

/** The IDs of a member and of its connected peers. Undefined unless it reports that it has no leader. */
export const linksWithoutLeader = async (host: Host) => {
  const page = await readMetrics(host)
  const [id] = linesAfter(page, 'id ')
  return id && (await reportsNoLeader(host)) ? { id, links: linesAfter(page, 'link ') } : undefined
}

/** Reads the status from the metrics port, which needs no certificate. Empty if etcd does not answer or has no leader. */
export const statusFromMetrics = async (host: Host): Promise<StatusReading> => {
  const page = await readMetrics(host)
  // Each `client-api-version` header of a client adds a line to the metrics, until etcd restarts.
  if (page === 'timeout') {
    const texts = await Promise.all(settingsFiles.map(async path => [path, await host.text(path)]))
    const etcdctl = ['etcdctl', `--command-timeout=${2 * probeTimeout(host.cluster.etcd)}s`]
    if (!(await askStatus(host, etcdctl))) return { isFrozen: true }
    return statusFromEtcdctl(host, etcdctl, flagsIn(Object.fromEntries(texts)) ?? {})
  }
  const values = (key: string) => linesAfter(page, `${key} `)
  const number = (key: string) => Number(values(key)[0])
  if (number('hasLeader') !== 1) return {}
  return checked({
    id: values('id')[0] ?? '',
    version: values('version')[0] ?? '',
    isLeader: number('isLeader') === 1,
    isLearner: number('isLearner') === 1,
    applied: number('applied'),
    revision: number('revision'),
    compacted: number('compacted'),
    keys: values('keys').map(Number)[0],
    size: number('size'),
    used: number('used'),
    quota: quotaLimit(number('quota')),
    links: values('link'),
    list: readMemberList(page),
  })
}

/** Reads the status without metrics, which an unmanaged member may lack. All its peers count as connected. */
export const statusFromEtcdctl = async (
  host: Host,
  etcdctl: string[],
  settings: Flags,
): Promise<StatusReading> => {
  const output = await askStatus(host, etcdctl)
  const own = readEndpointStatus(output)
  const list = readMemberList(output)
  if (!own || !list || own.leaderId === '0') return {}
  return checked({
    id: own.memberId,
    version: own.version,
    isLeader: own.leaderId === own.memberId,
    isLearner: own.isLearner,
    applied: own.raftAppliedIndex,
    revision: Number(own.revision),
    compacted: 0,
    size: own.dbSize,
    used: own.dbSizeInUse,
    quota: quotaLimit(settings['quota-backend-bytes']),
    links: list.members.map(({ id }) => id),
    list,
  })
}

const VARINT = '((?:[89a-f][\\da-f] ){0,9}[0-7][\\da-f])'
/** The second record of each log file: type 1, a checksum, and `Metadata` with two IDs as protobuf varints. */
const METADATA = new RegExp(`08 01 10 (?:[89a-f]. )*[0-7]. 1a .. 08 ${VARINT} 10 ${VARINT}`)

const varintToHex = (bytes: string): string =>
  bytes
    .split(' ')
    .reduceRight((id, byte) => (id << 7n) | (BigInt(`0x${byte}`) & 0x7fn), 0n)
    .toString(16)

/** The IDs in the write-ahead log, in hex. It needs no running etcd. Empty if the log is missing, damaged or unreadable: the member may then have any ID. */
export const idsInLog = async (host: Host): Promise<{ id?: string; clusterId?: string }> => {
  const { text: header } = await host.tryOutput(sh`log_header ${walFilesDirectory(host.cluster, host)}`)
  const [id, clusterId] =
    METADATA.exec(header ?? '')
      ?.slice(1)
      .map(varintToHex) ?? []
  return { id, clusterId }
}

/** The entry for this ID in a member's database, without its name. It needs no running etcd, but can read the whole file. */
export const storedEntry = async (host: Host, id: string): Promise<ListedMember> => {
  const database = `${dataDirectory(host.cluster, host)}/member/snap/db`
  // Without the URL, no host counts as the original.
  const { text: url } = await host.tryOutput(sh`stored_peer_url ${database} ${BigInt(`0x${id}`).toString()}`)
  return { id, name: '', peerUrls: validUrls(url), clientUrls: [], isLearner: false }
}
