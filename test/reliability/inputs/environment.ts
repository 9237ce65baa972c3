import { cluster, foundWith, system } from '../../unit/preflight/machines.ts'
import { type Judged, judged } from './entry.ts'

const named = cluster().members.map((member, at) =>
  at === 1 ? { ...member, address: 'b.example', peerAddress: 'b.example' } : member,
)
const resolves = (said?: string) => ({ prints: { 'getent ahosts b.example': said } })

/** Hosts: what no host of a lab is like, or takes long to become, of 24 to 84. */
export const environment: Judged[] = [
  judged(
    '24',
    'Two names that are one machine',
    'refuse',
    () =>
      foundWith({
        etcd2: {
          texts: { '/etc/machine-id': 'id-of-etcd1' },
          prints: { 'ip -o addr': '1: eth0    inet 10.0.0.11/24' },
        },
      }),
    'etcd2: it is the same machine as etcd1',
    'give etcd2 its own machine',
  ),
  judged(
    '33',
    'A name that one host can’t resolve',
    'refuse',
    () =>
      foundWith(
        { etcd1: resolves('10.0.0.12'), etcd3: resolves(), lb1: resolves('10.0.0.12') },
        cluster({ members: named }),
      ),
    "etcd3: it can't resolve b.example",
    'getent ahosts b.example',
  ),
  judged(
    '33b',
    'A name that is another machine to one host',
    'refuse',
    () =>
      foundWith(
        { etcd1: resolves('10.0.0.12'), etcd3: resolves('10.9.9.9'), lb1: resolves('10.0.0.12') },
        cluster({ members: named }),
      ),
    'etcd3: it resolves b.example to 10.9.9.9',
    'etcd1 resolves it to 10.0.0.12',
  ),
  judged(
    '61',
    'A machine without systemd',
    'refuse',
    () => foundWith({ etcd2: { texts: { '/proc/1/comm': 'openrc-init\n' } } }),
    'etcd2: process 1 is openrc-init, not systemd',
    'that boots with systemd',
  ),
  judged(
    '62',
    'A systemd that is too old',
    'refuse',
    () =>
      foundWith({
        etcd2: { units: { 'etcd.service': { LoadState: 'not-found', ActiveState: 'inactive' } } },
      }),
    'etcd2: systemd is older than 239',
  ),
  judged(
    '63',
    'An architecture etcd is not released for',
    'refuse',
    () => foundWith({ etcd2: { prints: { 'uname -m': 'riscv64' } } }),
    'etcd2: etcd is not released for riscv64',
    'amd64, arm64, ppc64le, s390x',
  ),
  judged('63b', 'Two architectures in one cluster, whose sums are known', 'accept', () =>
    foundWith(
      { etcd2: { prints: { 'uname -m': 'aarch64' } } },
      cluster({ etcd: { ...cluster().etcd, sha256: { amd64: 'a'.repeat(64), arm64: 'b'.repeat(64) } } }),
    ),
  ),
  judged(
    '64',
    'A system these runbooks were not tried on',
    'warn',
    () =>
      foundWith({
        etcd2: { texts: system('alpine') },
      }),
    'etcd2: alpine is not in the Debian or RHEL family',
  ),
  judged(
    '65',
    'A host without curl or tar',
    'refuse',
    () => foundWith({ etcd2: { prints: { 'command -v "$tool"': 'tar\ncurl' } } }),
    'etcd2: tar, curl missing',
    'apt-get install tar curl   # on etcd2',
  ),
  judged(
    '72',
    'The static pod of kubeadm',
    'refuse',
    () => foundWith({ etcd2: { files: { '/etc/kubernetes/manifests/etcd.yaml': true } } }),
    'etcd2: kubeadm runs an etcd here as a static pod',
  ),
  judged(
    '72b',
    'An etcd in a container with the host’s network',
    'refuse',
    () =>
      foundWith({
        etcd2: {
          prints: { 'ns/net': 'net:1\n814 net:1 /usr/local/bin/etcd 0::/system.slice/docker-0a1b.scope' },
        },
      }),
    'etcd2: another etcd runs there (pid 814, /usr/local/bin/etcd, docker-0a1b.scope)',
  ),
  judged(
    '77',
    'SELinux is enforcing',
    'warn',
    () => foundWith({ etcd2: { prints: { getenforce: 'Enforcing' } } }),
    'etcd2: SELinux is enforcing',
    'restorecon -Rv /opt/etcd /var/lib/etcd /etc/etcd   # on etcd2',
  ),
  judged(
    '78',
    'A firewall between two members',
    'refuse',
    () => foundWith({ etcd1: { prints: { filtered_ports: '10.0.0.12/2380' } } }),
    'etcd1: no answer from etcd2, port 2380',
    'nft list ruleset   # on etcd2',
  ),
  judged(
    '80',
    'A clock that is behind',
    'refuse',
    () => foundWith({ etcd2: { clock: { offsetMs: -600_000, uncertaintyMs: 2 } } }),
    'etcd2: its clock differs by -10 min from this machine',
    'timedatectl set-ntp true',
  ),
  judged(
    '80b',
    'The year 1970',
    'refuse',
    () => foundWith({ etcd2: { clock: { offsetMs: -1.79e12, uncertaintyMs: 2 } } }),
    'etcd2: its clock differs by',
  ),
  judged(
    '81',
    'A machine that was cloned',
    'warn',
    () => foundWith({ etcd2: { texts: { '/etc/machine-id': 'id-of-etcd1' } } }),
    'etcd2: it has the machine-id of etcd1',
    'rm /etc/machine-id && systemd-machine-id-setup',
  ),
  judged(
    '81b',
    'A host that calls itself localhost',
    'inform',
    () => foundWith({ etcd2: { texts: { '/proc/sys/kernel/hostname': 'localhost' } } }),
    'etcd2: its host name is localhost',
  ),
  judged(
    '82',
    'A machine with little memory',
    'warn',
    () => foundWith({ etcd2: { texts: { '/proc/meminfo': 'MemTotal: 400000 kB\n' } } }),
    'etcd2: 410 MB of memory',
  ),
  judged(
    '83',
    'A reboot is due',
    'inform',
    () => foundWith({ etcd2: { files: { '/run/reboot-required': true } } }),
    'etcd2: a reboot is pending',
  ),
]
