import { Problem, unreachable } from '../../../../../../lib/errors/problem.ts'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import type { File, Unit } from '../../../../../../lib/ssh/batch.ts'
import { type Host, reachable } from '../../../../../../lib/steps/host.ts'
import type { EndpointStatus } from '../../../../../../runbooks/etcd/cluster/etcdctl-json.ts'
import { template } from '../../../../../../runbooks/etcd/config/template.ts'
import { permissionRules } from '../../../../../../runbooks/etcd/health/status/cis-benchmark.ts'
import { readStatus } from '../../../../../../runbooks/etcd/health/status/status.ts'
import type { ClusterSpec, HostSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { haproxyValues } from '../../../../../../runbooks/etcd/network/haproxy-config.ts'
import { cluster, loadBalancer } from '../../../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../../../simulation/fake-hosts.ts'

export const NOW = new Date('2026-11-21T09:00:00Z')
export const lb1 = loadBalancer('lb1', '10.0.0.21')
export const demo: ClusterSpec = { ...cluster(), loadBalancers: [lb1] }

/** How a host differs from a healthy host. The member etcdN has the ID N, and etcd1 is the leader. */
export type Overrides = {
  status?: Partial<EndpointStatus>
  /** The error of etcdctl. The member then has no status. */
  error?: string
  /** `false` if `member list` fails. */
  list?: ReturnType<typeof entry>[] | false
  /** IDs of the connected peers. */
  links?: number[]
  /** The member ID. The default is the number in the host's name. */
  id?: string
  /** The output of `endpoint health`. */
  health?: string
  texts?: Record<string, string>
  files?: Record<string, Partial<File> | undefined>
  units?: Record<string, Unit>
  /** Milliseconds by which the clock is ahead. */
  skew?: number
  /** By a part of the script. */
  outputs?: Record<string, string>
}
export type Hosts = Record<string, Overrides | Problem>

export const DOWN = { error: '' }
export const NO_SSH = unreachable('no ssh', { because: 'nothing answered', next: 'start it' })
export const onAllMembers = (each: Hosts[string]): Hosts => ({ etcd1: each, etcd2: each, etcd3: each })
export const entry = (ID: number) => ({
  ID,
  name: `etcd${ID}`,
  peerURLs: [`https://10.0.0.1${ID}:2380`],
  isLearner: false,
})

export const TLS = 'cert-file: /c, key-file: /k, trusted-ca-file: /a, client-cert-auth: true'
export const config = (client = TLS, peer = TLS) => `listen-client-urls: https://10.0.0.11:2379
listen-peer-urls: https://10.0.0.11:2380
quota-backend-bytes: 1000000
client-transport-security: {${client}}
peer-transport-security: {${peer}}
`
export const haproxyWith = (...members: { name: string; address: string }[]) =>
  `# ${MANAGED}\n${members.map(({ name, address }) => `    server ${name} ${address}:2379 verifyhost a\n`).join('')}`
const ACTIVE: Unit = { ActiveState: 'active', Result: 'success', NRestarts: '0' }
const STATUS = {
  version: '3.5.33',
  raftIndex: 100,
  raftAppliedIndex: 100,
  dbSize: 20_480,
  dbSizeInUse: 16_384,
}

const etcdOutputs = (id: string, own: Overrides): Record<string, string> => {
  if (own.error !== undefined) return { query_endpoint: `none\n${own.error}` }
  // A member with another cluster ID leads a cluster of its own.
  const peers = (own.status?.clusterId ?? '7') === '7' ? [1, 2, 3] : [Number(id)]
  const { list = peers.map(entry), links = peers } = own
  const { clusterId = '7', leaderId = String(peers[0]), ...status } = { ...STATUS, ...own.status }
  const header = { cluster_id: clusterId, member_id: id, revision: 42, raft_term: 2 }
  const members = list ? JSON.stringify({ header, members: list }) : ''
  const endpoint = JSON.stringify([{ Status: { header, ...status, leader: leaderId } }])
  return {
    query_endpoint: ['https', endpoint, members, own.health].join('\n'),
    probe_commit: '',
    hashkv: '"hash":1',
    last_compaction_hash: '"hash":1',
    member_status: [
      `id ${id}`,
      `version ${status.version}`,
      `hasLeader ${Number(leaderId !== '0')}`,
      `isLeader ${Number(leaderId === id)}`,
      `isLearner ${Number(status.isLearner)}`,
      `revision ${header.revision}`,
      `size ${status.dbSize}`,
      `quota ${/^quota-backend-bytes: (.*)/m.exec(own.texts?.[paths.configFile] ?? config())?.[1]}`,
      ...links.map(peer => `link ${peer}`),
      leaderId === id ? members : '',
    ].join('\n'),
  }
}

let demoConfig = ''

/** The answers of one host. Files have the permissions that the CIS benchmark allows. */
export const answerer = (host: HostSpec, own: Hosts[string] = {}) => {
  if (own instanceof Problem) return own
  const managed = {
    [paths.configFile]: config(),
    [paths.unitFile]: `# ${MANAGED}`,
    [paths.haproxyConfig]: demoConfig,
  }
  const texts: Record<string, string> = { ...managed, ...own.texts }
  const files = {
    [`${paths.dataDirectory(demo, host)}/member`]: {},
    [paths.walFilesDirectory(demo, host)]: {},
    [paths.balancerSsl.check]: {},
    [paths.balancerSsl.ca]: {},
    ...own.files,
  }
  const outputs = {
    'df -Pk': 'overlay 100 25 75 25% /',
    client_keys: 'complete',
    haproxy_backends: 'etcd1 UP\netcd2 UP\netcd3 UP',
    auth_state: 'on',
    read_through: '',
    users_and_roles: 'complete',
    ...etcdOutputs(own.id ?? host.name.slice(-1), own),
    ...own.outputs,
    'for file in *.db': '',
  }
  return (query: string) => {
    if (query === 'clock') return { offsetMs: own.skew ?? 0, uncertaintyMs: 0 }
    const [, kind, about = ''] = /^(\w+) (.*)$/s.exec(query) ?? []
    if (kind === 'text') return texts[about]
    if (kind === 'unit') return { UnitFileState: 'enabled', ...(own.units?.[about] ?? ACTIVE) }
    if (kind === 'output') return Object.entries(outputs).find(([part]) => about.includes(part))?.[1]
    if (!files[about] && !texts[about]) return undefined
    const [, , mode = 0o644, owner = 'root', group = owner] =
      permissionRules(demo, host).find(([, path]) => path === about) ?? []
    return { type: 'file', mode: `0${mode.toString(8)}`, owner, group, size: 1, modified: 1, ...files[about] }
  }
}

const configOf = async (host: Host) => template('haproxy.cfg', await haproxyValues(host))
demoConfig = await configOf((await fakeCluster(demo, answerer)).loadBalancers[0]!)

/** Each load balancer has the configuration that 07-haproxy writes, unless `hosts` gives it another. */
export const clusterWith = async (hosts: Hosts, spec = demo) => {
  const current = { ...hosts }
  const connect = () => fakeCluster(spec, host => answerer(host, current[host.name]))
  for (const host of reachable((await connect()).loadBalancers)) {
    const own = hosts[host.name] as Overrides | undefined
    const config = await configOf(host).catch(() => demoConfig)
    current[host.name] = { ...own, texts: { [paths.haproxyConfig]: config, ...own?.texts } }
  }
  return connect()
}

export const statusWith = async (hosts: Hosts = {}, spec = demo, now = NOW) =>
  readStatus(await clusterWith(hosts, spec), undefined, now)
