import { running } from '../../lib/resources/systemd.ts'
import { sh } from '../../lib/steps/script.ts'
import { commandOf, readEnvironment } from '../../runbooks/etcd/config/formats.ts'
import type { ClusterSpec, HostSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../runbooks/etcd/inventory/paths.ts'
import { type Machine, put, type ShellFunctions } from './machine.ts'

export const QUOTA = 2e9

const ONLY_ROOT = 'users {"users":["root"]}\nuser root {"roles":["root"]}\ncomplete'

/** The resource that starts etcd. */
export const runningEtcd = running(paths.UNIT, sh`systemctl enable --now etcd.service`)

export const peerSchemeOn = ({ files }: Machine) =>
  paths.settingsFiles.some(path => /listen.peer.urls\W+https/i.test(files.get(path)?.text ?? ''))
    ? 'https'
    : 'http'

/** What `running_etcd` prints after a start with the current files. */
export const processOn = ({ files }: Machine): string[] => {
  const [config = '', environment = '', unit = ''] = paths.settingsFiles.map(path => files.get(path)?.text)
  const variables = Object.entries(unit.includes('EnvironmentFile=') ? readEnvironment(environment) : {})
  return [
    ...commandOf(unit).map(word => `argument ${word}`),
    ...variables.map(([flag, value]) => `variable ETCD_${flag.toUpperCase().replaceAll('-', '_')}=${value}`),
    ...(unit.includes(paths.loadedConfigFile) ? config.split('\n') : []).map(line => `loaded ${line}`),
  ]
}

/** etcd on simulated machines: quorum, the leader, and the size of the database. It holds no keys. */
export const simulateEtcd = (cluster: ClusterSpec, of: (host: HostSpec) => Machine) => {
  /** `leastUp`: the fewest members that ran during a restart. */
  const counts = { leastUp: cluster.members.length }
  /** `alarm` is NOSPACE. `otherAlarm` is a line such as `memberID:3 alarm:CORRUPT`. */
  const database = {
    used: 9e6,
    overhead: 0,
    compacted: 0,
    keys: 0,
    alarm: false,
    otherAlarm: '',
    hasAuth: false,
    leader: cluster.members[0]!.name,
  }
  const alarms = () => [database.alarm ? 'memberID:1 alarm:NOSPACE' : '', database.otherAlarm].filter(Boolean)

  const firstVersion = cluster.etcd.version

  const data = (host: HostSpec) => `${paths.dataDirectory(cluster, host)}/member`
  const up = () => cluster.members.filter(member => of(member).runs)
  const hasQuorum = () => up().length > cluster.members.length / 2
  const hasFormed = () =>
    cluster.members.every(
      member =>
        of(member).files.has(data(member)) && !of(member).files.has(paths.bootstrapMarker(cluster, member)),
    )
  const idOf = (host: { name: string }) =>
    String(cluster.members.findIndex(({ name }) => name === host.name) + 1)
  const start = (m: Machine, host: HostSpec) => {
    if (!cluster.members.some(member => of(member).files.has(data(member)))) database.hasAuth = false
    put(m, data(host), [], { type: 'directory' })
    put(m, paths.walFilesDirectory(cluster, host), [], { type: 'directory' })
    put(m, paths.startedLink, [], { type: 'link', modified: 1 })
    m.loaded = m.files.get(paths.configFile)?.text
    m.startedWith = processOn(m)
    m.version = /\/etcd\/([\d.]+)\/etcd /.exec(m.files.get(paths.unitFile)?.text ?? '')?.[1]
    m.runs = !m.loaded?.includes('nonsense')
  }

  const functions: ShellFunctions = {
    'systemctl start etcd.service': (m, _, host) => m.runs || start(m, host),
    'systemctl restart etcd.service': (m, _, host) => {
      m.runs = false
      if (hasFormed()) counts.leastUp = Math.min(counts.leastUp, up().length)
      if (database.leader === host.name) database.leader = up()[0]?.name ?? database.leader
      start(m, host)
    },
    refuse: () => 'it took too long',
    wait_ready: m => (m.runs ? undefined : 'etcd.service does not stay up: nonsense'),
    wait_joined: (...words) => functions['wait_ready']!(...words),
    until_answering: () => {},
    until_ok: async () => {
      // The other members may still be starting.
      for (let turn = 0; turn < 9 && !hasQuorum(); turn++) await new Promise(setImmediate)
      return hasQuorum() ? undefined : 'no quorum'
    },
    must_print: (_, words) => {
      if (!hasQuorum()) return 'no quorum'
      return database.alarm && words.includes('put') ? 'mvcc: database space exceeded' : undefined
    },
    retry_unless: (...words) => functions['etcdctl']!(...words),
    etcdctl: (m, words) => {
      if (words.includes('defrag')) m.size = database.used + database.overhead
      if (words.includes('move-leader')) database.leader = cluster.members[Number(words.at(-1)) - 1]!.name
      if (words.includes('compact')) Object.assign(database, { used: 1e6, compacted: 7 })
      if (words.join(' ') === 'auth enable') database.hasAuth = true
      if (words.includes('disarm')) database.alarm = false
    },
  }

  /** The output of a script that queries etcd. `self` is undefined on a machine without a member. */
  const output = (m: Machine, script: string, self?: HostSpec): string | undefined => {
    if (script.startsWith('client_keys')) return 'complete'
    // The clients of most tests have written keys.
    if (script.startsWith('has_keys')) return script.includes('/web/') ? 'no' : 'yes'
    if (script.startsWith('running_etcd')) return m.runs ? m.startedWith?.join('\n') : ''
    if (script.startsWith('auth_state') && m.runs) return database.hasAuth ? 'on' : 'off'
    if (database.hasAuth && script.startsWith('users_and_roles')) return ONLY_ROOT
    if (database.hasAuth && script === 'login_error root') return 'no password user'
    if (script === 'etcdctl_error' && m.files.get(paths.pair('client').certificate)?.text === '')
      return 'Error: tls: failed to find any PEM data in certificate input'
    const serves = m.runs && hasQuorum()
    if (script.startsWith('probe_commit') && !serves) return m.runs ? 'stalled' : 'unknown'
    if (/alarm|^probe_commit/.test(script)) return alarms().join('\n')
    if (m.runs && /endpoint hashkv|^last_compaction_hash/.test(script)) return '"hash":1'
    if (!self || !m.runs || !/^(member_status|query_endpoint)/.test(script)) return
    const links = up().filter(member => member !== self)
    const list = JSON.stringify({
      header: { cluster_id: '7' },
      members: cluster.members.map(host => ({
        ID: idOf(host),
        name: host.name,
        peerURLs: [of(host).peerUrl ?? `${peerSchemeOn(of(host))}://${host.peerAddress}:2380`],
        clientURLs: [`http://${host.address}:2379`],
      })),
    })
    if (script.startsWith('query_endpoint')) {
      const header = { cluster_id: '7', member_id: idOf(self), revision: 7 }
      const leader = serves ? idOf({ name: database.leader }) : '0'
      const sizes = { dbSize: m.size, dbSizeInUse: database.used }
      const status = { header, leader, version: m.version ?? firstVersion, errors: alarms(), ...sizes }
      const settings = m.loaded ?? m.files.get(paths.environmentFile)?.text ?? ''
      const scheme = /client-transport-security|ETCD_CERT_FILE/.test(settings) ? 'https' : 'http'
      return [scheme, JSON.stringify([{ Status: status }]), serves ? list : ''].join('\n')
    }
    if (!serves) return
    return [
      `id ${idOf(self)}`,
      `version ${m.version ?? firstVersion}`,
      'hasLeader 1',
      `isLeader ${database.leader === self.name ? 1 : 0}`,
      `size ${m.size}`,
      `used ${database.used}`,
      `quota ${/^quota-backend-bytes: (-?\d+)/m.exec(m.loaded ?? '')?.[1] ?? QUOTA}`,
      'revision 7',
      `compacted ${database.compacted}`,
      `keys ${database.keys}`,
      ...links.map(host => `link ${idOf(host)}`),
      database.leader === self.name ? list : '',
    ].join('\n')
  }

  return { counts, database, functions, output }
}
