import { asName, asWord, validUrls } from '../../../lib/steps/answers.ts'
import { attempt } from '../../../lib/util/functions.ts'

// What etcdctl prints as JSON.

/** Parses JSON. Integers above 2^53, such as member IDs, become strings. */
export const parseEtcdJson = (text: string): unknown =>
  JSON.parse(text, (_, value: unknown, { source = '' }: { source?: string } = {}) =>
    !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? source : value,
  )

/** An ID in the hex form that etcdctl takes as an argument. */
export const hexId = (decimal: string | number): string => BigInt.asUintN(64, BigInt(decimal)).toString(16)

type StatusJson = {
  header: { cluster_id: string; member_id: string; revision?: string | number; raft_term: number }
  version: string
  leader?: string
  dbSize?: number
  dbSizeInUse?: number
  raftIndex?: number
  raftAppliedIndex?: number
  isLearner?: boolean
  errors?: string[]
}

/** Finds and parses etcdctl's result among its warnings, which are also JSON. */
const resultIn = (text: string, start: string): unknown =>
  parseEtcdJson(text.split('\n').find(line => line.startsWith(start)) ?? '')

/** Finds the output of `etcdctl endpoint status -w json` for one member in a text. IDs are in hex. */
export const readEndpointStatus = (text = '') =>
  attempt(() => {
    const [{ Status: status }] = resultIn(text, '[') as [{ Status: StatusJson }]
    return {
      memberId: hexId(status.header.member_id),
      clusterId: hexId(status.header.cluster_id),
      leaderId: hexId(status.leader ?? 0),
      version: asWord(status.version),
      revision: String(BigInt(status.header.revision ?? 0)),
      raftTerm: Number(status.header.raft_term),
      raftIndex: Number(status.raftIndex ?? 0),
      raftAppliedIndex: Number(status.raftAppliedIndex ?? status.raftIndex ?? 0),
      dbSize: Number(status.dbSize ?? 0),
      dbSizeInUse: Number(status.dbSizeInUse ?? 0),
      isLearner: status.isLearner === true,
      errors: (status.errors ?? []).map(String),
    }
  })
export type EndpointStatus = NonNullable<ReturnType<typeof readEndpointStatus>>

/** Alarms in the errors of an endpoint's status: the decimal member ID, or 0 if etcd names no member, and the type. */
export const readAlarms = (errors: string[]): { member: string; alarm: string }[] =>
  errors.flatMap(error => {
    const [, member = '0', alarm = ''] = /(?:memberID:(\d+)\s+)?alarm:(\w+)/.exec(error) ?? []
    return alarm ? [{ member, alarm }] : []
  })

type MembersJson = {
  header: { cluster_id: string }
  members: { ID: string; name?: string; peerURLs?: string[]; clientURLs?: string[]; isLearner?: boolean }[]
}

const listedMember = (member: MembersJson['members'][number]) => ({
  id: hexId(member.ID),
  name: asName(member.name ?? ''),
  peerUrls: validUrls(member.peerURLs),
  clientUrls: validUrls(member.clientURLs),
  isLearner: member.isLearner === true,
})
/** A member that never started has an empty name. */
export type ListedMember = ReturnType<typeof listedMember>

/** A cluster ID in hex, and the members of that cluster. */
export type MemberList = { id: string; members: ListedMember[] }

/** Finds the output of `etcdctl member list -w json` in a text. */
export const readMemberList = (text = ''): MemberList | undefined =>
  attempt(() => {
    const { header, members } = resultIn(text, '{"header"') as MembersJson
    return { id: hexId(header.cluster_id), members: members.map(listedMember) }
  })
