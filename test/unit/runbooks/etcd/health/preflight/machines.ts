import assert from 'node:assert/strict'
import type { Unit } from '../../../../../../lib/ssh/batch.ts'
import type { Clock } from '../../../../../../lib/ssh/connection.ts'
import { inspect } from '../../../../../../runbooks/etcd/cluster/state.ts'
import { findingsOn, type HostProblem } from '../../../../../../runbooks/etcd/health/preflight/findings.ts'
import type { ClusterSpec, HostSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { cluster as demo, loadBalancer } from '../../../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../../../simulation/fake-hosts.ts'

/** The cluster `demo` with a load balancer, its names in /etc/hosts, and a version whose sums are pinned. */
export const cluster = (rest: Partial<ClusterSpec> = {}): ClusterSpec => ({
  ...demo(),
  etcd: { ...demo().etcd, version: '3.5.21', sha256: { amd64: 'a'.repeat(64) } },
  loadBalancers: [loadBalancer('lb1', '10.0.0.21')],
  hostsFile: true,
  ...rest,
})

/** The answers of a machine. The keys of `prints` are parts of scripts. */
export type Machine = {
  texts?: Record<string, string>
  /** Existing paths. A string is the target of a link. */
  files?: Record<string, true | string>
  units?: Record<string, Unit>
  prints?: Record<string, string | undefined>
  clock?: Clock
}

export const NO_UNIT: Unit = {
  LoadState: 'not-found',
  ActiveState: 'inactive',
  MainPID: '0',
  PrivateMounts: 'no',
}

export const ROOM = '78377132 16777216 16334642 /'

/** The output of df, with one line for each directory. */
export const rooms = (data = ROOM, programs = ROOM, backups = ROOM, settings = ROOM) => ({
  free_space: `   Avail   Inodes    IFree Mounted on
${[data, programs, backups, settings].join('\n')}`,
})

/** /proc/mounts of a machine, with further lines. */
export const mounts = (more = '') => ({
  '/proc/mounts': `/dev/sda1 / ext4 rw,errors=remount-ro 0 0
sysfs /sys sysfs ro,nosuid,nodev,noexec,relatime 0 0
${more}`,
})

/** The output of an fsync test that took this long. */
export const flushes = (seconds: string) => ({
  test_fsync: `20+0 records in\n20+0 records out\n81920 bytes (82 kB, 80 KiB) copied, ${seconds} s, 11.7 MB/s\nsynced`,
})

/** The output of ss for one socket. */
export const listens = (address: string, port: number, name: string, pid: number) => ({
  'ss -H': `LISTEN 0 128 ${address}:${port} *:* users:(("${name}",pid=${pid},fd=3))`,
})

export const system = (id: string, like = '') => ({
  '/etc/os-release': `ID=${id}\nID_LIKE="${like}"\nVERSION_ID="9"\nPRETTY_NAME="${id}"\n`,
})

/** A healthy machine. */
const clean = ({ name, address, addresses }: HostSpec): Required<Machine> => ({
  texts: {
    '/etc/os-release': 'PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"\nID=debian\nVERSION_ID="12"\n',
    '/proc/1/comm': 'systemd\n',
    '/proc/sys/kernel/hostname': `${name}\n`,
    '/etc/machine-id': `id-of-${name}\n`,
    '/etc/fstab': 'UUID=0 / ext4 defaults 0 1\nUUID=1 none swap sw 0 0\n',
    ...mounts(),
  },
  files: {},
  units: {},
  prints: {
    'command -v "$tool"': '',
    'uname -m': 'x86_64',
    'ip -o addr': `1: lo    inet 127.0.0.1/8\n2: eth0    inet ${address}/24\n2: eth0    inet6 fe80::1/64`,
    'route get': `10.0.0.99 dev eth0 src ${addresses[0] ?? address} uid 0`,
    'ss -H': 'LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=34,fd=3))',
    'ns/net': 'net:1',
    ...rooms(),
    ...flushes('0.024'),
  },
  clock: { offsetMs: 2, uncertaintyMs: 1 },
})

const FILE = { type: 'file', mode: '0755', owner: 'root', group: 'root', size: 1, modified: 1 } as const

/** Answers the queries of machines that are healthy, except for what is given by host name. */
export const answersOf = (given: Record<string, Machine>) => (host: HostSpec, query: string) => {
  const [base, own = {}] = [clean(host), given[host.name]]
  const [, kind, about = ''] = /^(\w+) ?(.*)$/s.exec(query)!
  const file = own.files?.[about]
  if (kind === 'file')
    return typeof file === 'string' ? { ...FILE, type: 'link', target: file } : file && FILE
  if (kind === 'text') return own.texts?.[about] ?? base.texts[about]
  if (kind === 'unit') return own.units?.[about] ?? NO_UNIT
  if (kind === 'clock') return own.clock ?? base.clock
  return Object.entries({ ...base.prints, ...own.prints }).findLast(([part]) => about.includes(part))?.[1]
}

/** The findings of preflight on such machines. */
export const foundWith = async (
  given: Record<string, Machine>,
  inventory = cluster(),
): Promise<HostProblem[]> => {
  const state = await inspect(await fakeCluster(inventory, host => query => answersOf(given)(host, query)))
  return findingsOn([...state.members, ...state.loadBalancers])
}

/** The findings as lines: `etcd1 warn: port 2379 is …`. */
export const brief = async (...given: Parameters<typeof foundWith>): Promise<string[]> =>
  (await foundWith(...given)).map(({ host, problem: { level, message } }) => `${host} ${level}: ${message}`)

/** Asserts that there is exactly one finding, and returns it. */
export const onlyFinding = async (...given: Parameters<typeof foundWith>) => {
  const [found, ...others] = await foundWith(...given)
  assert.deepEqual(others, [])
  const { level, message, details } = found!.problem
  return { level, message, because: details.because ?? '', next: adviceText(details.next) }
}
