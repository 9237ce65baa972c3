import type { ListedMember, MemberStatus } from '../../../lib/etcd/member.ts'
import { demandsOn } from '../../../lib/health/cis.ts'
import { MANAGED } from '../../../lib/hosts/files.ts'
import type { File, Host, LiveCluster, Unit } from '../../../lib/hosts/host.ts'
import type { Cluster, Host as Target } from '../../../lib/inventory/cluster.ts'
import * as paths from '../../../lib/inventory/paths.ts'
import type { Problem } from '../../../lib/show/problem.ts'
import { cluster as demo, member } from '../etcd/fixture.ts'

/** Seen at this moment by every test. */
export const NOW = new Date('2026-11-21T09:00:00Z')

export const balancer: Target = { ...member('lb1', '10.0.0.21'), role: 'loadBalancer' }

export const cluster = (rest: Partial<Cluster> = {}): Cluster => ({
  ...demo(),
  loadBalancers: [balancer],
  ...rest,
})

export const status = (id: string, rest: Partial<MemberStatus> = {}): MemberStatus => ({
  memberId: id,
  clusterId: 'c1',
  leaderId: 'a1',
  version: '3.5.33',
  revision: '42',
  raftTerm: 2,
  raftIndex: 100,
  raftAppliedIndex: 100,
  dbSize: 20_480,
  dbSizeInUse: 16_384,
  isLearner: false,
  errors: [],
  ...rest,
})

const ids: Record<string, string> = { etcd1: 'a1', etcd2: 'a2', etcd3: 'a3' }

const listed = Object.entries(ids).map(([name, id]) => ({
  id,
  name,
  peerUrls: [`https://${name}:2380`],
  clientUrls: [],
  isLearner: false,
}))

/** A member as its host knows it, and as etcdctl tells of it. */
export type Member = {
  config: string
  unit: string
  scheme?: 'http' | 'https'
  status?: MemberStatus
  members?: ListedMember[]
  said?: string
  /** Ids of the members that it hears from. */
  links?: string[]
  hasData: boolean
  isUnproven?: boolean
  isForming?: boolean
  /** What it says of a restore that has not come to its end. */
  restoring?: string
}

const SIDE = '{cert-file: /c, key-file: /k, trusted-ca-file: /a, client-cert-auth: true}'

export const serving = (name: string, rest: Partial<Member> = {}): Member => ({
  config: `listen-client-urls: https://10.0.0.11:2379,https://127.0.0.1:2379
quota-backend-bytes: 1000000
client-transport-security: ${SIDE}
peer-transport-security: ${SIDE}
`,
  unit: '',
  hasData: true,
  scheme: 'https',
  status: status(ids[name] ?? 'a9'),
  members: listed,
  ...rest,
})

/** A member whose host answers and whose etcd does not. */
export const stopped = (rest: Partial<Member> = {}): Member =>
  serving('', { scheme: undefined, status: undefined, members: undefined, ...rest })

const decimal = (id: string) => BigInt(`0x${id}`).toString()

/** As `member list` prints it. */
const listOf = (members?: ListedMember[]): string | undefined =>
  members &&
  JSON.stringify({
    header: { cluster_id: 1 },
    members: members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
      ID: decimal(id),
      name,
      peerURLs: peerUrls,
      clientURLs: clientUrls,
      isLearner,
    })),
  })

/** What the question to a member's client port prints. */
const live = ({ scheme = 'https', status, members, said = '' }: Member, health = ''): string => {
  if (!status) return `none\n${said}`
  const { memberId, clusterId, leaderId, revision, raftTerm, ...rest } = status
  const header = {
    cluster_id: decimal(clusterId),
    member_id: decimal(memberId),
    revision,
    raft_term: raftTerm,
  }
  return [
    scheme,
    JSON.stringify([{ Status: { header, ...rest, leader: decimal(leaderId) } }]),
    listOf(members) ?? '',
    health,
  ].join('\n')
}

/** What its metrics say. */
const metrics = ({ status, members, links = [] }: Member): string | undefined =>
  status &&
  [
    `id ${status.memberId}`,
    `version ${status.version}`,
    `hasLeader ${Number(status.leaderId !== '0')}`,
    `isLeader ${Number(status.leaderId === status.memberId)}`,
    `isLearner ${Number(status.isLearner)}`,
    `size ${status.dbSize}`,
    ...links.map(id => `link ${id}`),
    status.leaderId === status.memberId ? listOf(members) : '',
  ].join('\n')

/**
 * Texts and attributes of files by path, units by name, and what scripts print by some words of theirs; the last one that
 * fits counts.
 */
export type Told = {
  texts?: Record<string, string>
  files?: Record<string, Partial<File>>
  units?: Record<string, Unit>
  prints?: Record<string, string>
}

export const ACTIVE: Unit = { ActiveState: 'active', Result: 'success', NRestarts: '0' }

const OK: Told = {
  units: { [paths.UNIT]: ACTIVE },
  prints: {
    'df -Pk': 'Filesystem 1024-blocks Used Available Capacity Mounted on\noverlay 100 25 75 25% /',
    'systemd-analyze':
      '    Next elapse: Sat 2026-11-21 10:00:00 UTC\n       Iter. #2: Sat 2026-11-21 11:00:00 UTC',
  },
}

/** HAProxy on a load balancer, by systemd's ActiveState. */
export const balancing = (state: string, config = MANAGED): Told => ({
  units: { 'haproxy.service': { ActiveState: state } },
  texts: { [paths.haproxyConfig]: config },
})

/** Certificates on a member, by name. */
export const certificates = (all: { server?: string; admin?: string; ca?: string }): Told => {
  const files = {
    [paths.pair('server').certificate]: all.server,
    [paths.pair('client').certificate]: all.admin,
    [paths.clientCaFile]: all.ca,
  }
  return {
    texts: Object.fromEntries(Object.entries(files).flatMap(([path, pem]) => (pem ? [[path, pem]] : []))),
  }
}

/** A file with the attributes that the benchmark wants, where it is about that. */
const asDemanded = (of: Cluster, target: Target, path: string): File => {
  const [, , most = 0o644, owner = 'root', group = owner] =
    demandsOn(of, target).find(([, at]) => at === path) ?? []
  return { type: 'file', mode: most.toString(8).padStart(4, '0'), owner, group, size: 1, modified: 1 }
}

/** Three healthy members behind one load balancer, answering at once; a test changes what it is about. */
export const seen = (
  members: Record<string, Member> = {},
  told: Record<string, Told> = {},
  { inventory = cluster(), lost = {} }: { inventory?: Cluster; lost?: Record<string, Problem> } = {},
): LiveCluster => {
  const all = { ...inventory } as unknown as LiveCluster
  const host = (target: Target): Host => {
    const found = members[target.name] ?? serving(target.name)
    const base = target.role === 'member' ? OK : balancing('active')
    const { units, prints } = {
      units: { ...base.units, ...told[target.name]?.units },
      prints: { ...base.prints, ...told[target.name]?.prints },
    }
    const written = {
      [paths.configFile]: found.config,
      [paths.unitFile]: found.unit,
      [paths.restoreMark(inventory, target)]: found.restoring && `{"again":"${found.restoring}"}`,
    }
    const texts: Record<string, string | undefined> = {
      ...(target.role === 'member' ? written : base.texts),
      ...told[target.name]?.texts,
    }
    const files: Record<string, unknown> = {
      ...texts,
      [`${paths.dataDirectory(inventory, target)}/member`]: found.hasData,
      [paths.logDirectory(inventory, target)]: found.hasData,
      [paths.bootstrapMarker(inventory, target)]: found.isForming,
      [`/var/lib/etcd-runbooks/kept/${paths.UNIT}/.paths`]: found.isUnproven,
    }
    const output = (script: string): string | undefined => {
      if (script.includes('undefined')) throw new Error(`made from an answer that was not there: ${script}`)
      if (script.startsWith('member_status')) return metrics(found)
      if (script.startsWith('member_answer')) return live(found, prints['endpoint health'])
      return Object.entries(prints).findLast(([part]) => script.includes(part))?.[1]
    }
    const isLost = target.name in lost
    const own = told[target.name]?.files ?? {}
    return {
      ...target,
      cluster: all,
      lost: lost[target.name],
      file: path =>
        !isLost && (files[path] || own[path])
          ? { ...asDemanded(inventory, target, path), ...own[path] }
          : undefined,
      text: path => (isLost ? undefined : texts[path]),
      unit: name => (isLost ? {} : (units[name] ?? {})),
      output: script => (isLost ? undefined : output(script)),
      once: script => (isLost ? undefined : output(script)),
    }
  }
  all.members = inventory.members.map(host)
  all.loadBalancers = inventory.loadBalancers.map(host)
  return all
}
