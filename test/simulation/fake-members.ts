import { sha256 } from '../../lib/resources/files.ts'
import type { File, Unit } from '../../lib/ssh/batch.ts'
import { type ClusterState, inspect } from '../../runbooks/etcd/cluster/state.ts'
import type { ClusterSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { dataDirectory, revokedFile } from '../../runbooks/etcd/inventory/paths.ts'
import { encodeCrl as listWith } from '../../runbooks/etcd/pki/crl.ts'
import { FILE, fakeCluster } from './fake-hosts.ts'
import type { TestSpec } from './run-spec.ts'

/** The answers of a fake host. Anything that is not listed does not exist. */
export type Answers = {
  texts?: Record<string, string | undefined>
  files?: Record<string, Partial<File>>
  unit?: Unit
  /** By a part of the question. */
  outputs?: Record<string, string>
}

/** An empty CRL, as every member has. */
const NOBODY = listWith([])

const answerOf = ({ texts = {}, files = {}, unit = {}, outputs = {} }: Answers, question: string) => {
  const [, kind, about = ''] = /^(\w+) (.*)$/s.exec(question) ?? []
  if (question.includes('undefined')) throw new Error(`made from a missing answer: ${question}`)
  if (kind === 'file')
    return files[about] || texts[about] !== undefined || about === revokedFile
      ? { ...FILE, ...(about === revokedFile && { sha256: sha256(NOBODY) }), ...files[about] }
      : undefined
  if (kind === 'text') return texts[about]
  if (kind === 'unit') return unit
  if (about.startsWith('ignore_missing base64')) return NOBODY.toString('base64')
  return Object.entries(outputs).find(([part]) => about.includes(part))?.[1]
}

/** Inspects a cluster whose members answer like this, in the order of the inventory, and passes it to `read`. */
export const asked = async <T>(
  cluster: TestSpec,
  answers: Answers[],
  read: (state: ClusterState) => T,
): Promise<Awaited<T>> => {
  const of = new Map(cluster.members.map(({ machine }, at) => [machine, answers[at]]))
  const connected = await fakeCluster(cluster, host => query => answerOf(of.get(host.machine) ?? {}, query))
  return await read(await inspect(connected))
}

/** The files of a member with data. */
export const withData = (cluster: ClusterSpec, at: number): Record<string, Partial<File>> => ({
  [`${dataDirectory(cluster, cluster.members[at]!)}/member`]: { type: 'directory' },
})

const membersOf = (size: number) => listOf(Array.from({ length: size }, (_, at) => `etcd${at + 1}`))

/** The nth member, which serves; the first one leads, and lists as many members. */
export const serving = (
  n: number,
  size: number,
  { list = n === 1 ? membersOf(size) : '', ...rest }: Answers & { list?: string } = {},
): Answers => ({
  unit: { ActiveState: 'active' },
  ...rest,
  outputs: {
    member_status: [
      `id ${n}`,
      'version 3.5.33',
      'hasLeader 1',
      `isLeader ${n === 1 ? 1 : 0}`,
      `applied ${n}`,
      ...Array.from({ length: size }, (_, at) => `link ${at + 1}`),
      list,
    ].join('\n'),
    probe_commit: '',
    ...rest.outputs,
  },
})

/** In the format of `etcdctl member list -w json`. */
export const listOf = (names: string[], { id = '9', learners = 0, scheme = 'https' } = {}): string =>
  JSON.stringify({
    header: { cluster_id: id },
    members: names.map((name, at) => ({
      ID: `${at + 1}`,
      name,
      peerURLs: [`${scheme}://10.0.0.${at + 11}:2380`],
      clientURLs: [`${scheme}://10.0.0.${at + 11}:2379`],
      isLearner: at >= names.length - learners,
    })),
  })
