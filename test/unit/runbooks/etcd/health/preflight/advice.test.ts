import assert from 'node:assert/strict'
import { test } from 'node:test'
import { renderUnit } from '../../../../../../runbooks/etcd/config/unit.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { brief, cluster, foundWith, type Machine, mounts, NO_UNIT, ROOM, rooms } from './machines.ts'

const noexec = { prints: rooms(ROOM, '78377132 0 0 /opt'), texts: mounts('sdb /opt ext4 rw,noexec 0 0\n') }
const clone = { texts: { '/etc/machine-id': 'id-of-etcd1' } }
const alias = { ...clone, prints: { 'ip -o addr': '1: eth0    inet 10.0.0.11/24' } }
const docker = { 'ns/net': 'net:1\n814 net:1 /usr/local/bin/etcd 0::/system.slice/docker-0a1b.scope' }
const DATA = '/var/lib/etcd/etcd2.etcd'
const mountedData = { prints: rooms(`78377132 0 0 ${DATA}`), texts: mounts(`sdb ${DATA} ext4 rw 0 0\n`) }
const masked = { units: { 'etcd-backup.timer': { ...NO_UNIT, LoadState: 'masked' } } }
const disabled = (line: string) => ({ prints: { disabled_namespaces: line } })
const hardened = {
  ...disabled('user boot'),
  texts: { '/etc/systemd/system/etcd.service': renderUnit(cluster(), cluster().members[1]!) },
}

const ADVICE: [string, Machine, RegExp][] = [
  ['noexec', noexec, /fail: \/opt is mounted noexec.*set install.directory/],
  ['a full disk', { prints: rooms('48828 1000000 900000 /') }, /ssh 10.0.0.12 df -h \/$/],
  ['few inodes', { prints: rooms('78377132 100000 12 /') }, /df -i/],
  ['tmpfs', { texts: mounts('none / tmpfs rw 0 0\n') }, /set etcd.dataBase/],
  [
    'a mounted data directory',
    mountedData,
    /fail: its data .* mount point.*disk on \/var\/lib\/etcd instead/,
  ],
  ['a manual mount', { prints: { manual_mounts: '/srv' } }, /warn: \/srv is mounted, but is not in/],
  ['noexec at the next boot', { texts: { '/etc/fstab': 'sda / ext4 noexec' } }, /warn: .*remove noexec/],
  ['a masked unit', masked, /fail: .*systemctl unmask etcd-backup.timer/],
  ['no user namespaces', disabled('user now'), /^info: .*leave out PrivateUsers/],
  ['a unit that needs user namespaces', hardened, /^warn: .*at the next boot.*all\.ts/],
  ['no mount namespaces', disabled('mnt boot'), /^fail: .*grep -Rs max_mnt_namespaces/],
  ['a clone', clone, /systemd-machine-id-setup/],
  ['another host name', { texts: { '/proc/sys/kernel/hostname': 'db-17' } }, /set hostname of etcd2/],
  ['two names of one machine', alias, /give etcd2 its own machine/],
  ['another init', { texts: { '/proc/1/comm': 'openrc-init\n' } }, /boots with systemd/],
  ['riscv64', { prints: { 'uname -m': 'riscv64' } }, /amd64, arm64, ppc64le, s390x/],
  ['etcd in a container', { prints: docker }, /fail: another etcd.*docker-0a1b.scope/],
  ['SELinux', { prints: { selinux_mode: 'Enforcing' } }, /restorecon -Rv \/opt\/etcd \/var\/lib\/etcd /],
  ['a firewall', { prints: { probe_ports: '10.0.0.11/2380 filtered' } }, /ssh 10.0.0.11 nft list ruleset/],
  ['the year 1970', { clock: { offsetMs: -1.79e12, uncertaintyMs: 2 } }, /fail: its clock.*set-ntp true/],
]

for (const [fault, etcd2, expected] of ADVICE)
  test(`preflight explains ${fault}`, async () => {
    const problems = (await foundWith({ etcd2 })).map(({ problem }) => problem)
    const lines = problems.map(
      ({ level, message, details }) =>
        `${level}: ${message} ${details.because} ${adviceText(details.next).replaceAll('\n', ' ')}`,
    )
    assert.match(lines.join('\n'), expected)
  })

test('preflight prints the commands for firewalld and SELinux, which are on by default on RHEL', async () => {
  const rhel = (value: string) => ({
    prints: { 'firewall-cmd': 'running', getsebool: value === 'off' ? '' : undefined },
  })
  const etcd2 = { prints: { probe_ports: '10.0.0.11/2380 filtered\n10.0.0.21/2379 filtered' } }
  const found = await foundWith({ etcd1: rhel('off'), etcd2, lb1: rhel('off') })
  assert.deepEqual(
    found.map(({ problem }) => `${problem.level}: ${adviceText(problem.details.next)}`),
    [
      'fail: ssh 10.0.0.11 "firewall-cmd --add-port=2380/tcp && firewall-cmd --permanent --add-port=2380/tcp"',
      'warn: ssh 10.0.0.21 "firewall-cmd --add-port=2379/tcp && firewall-cmd --permanent --add-port=2379/tcp"',
      'warn: ssh 10.0.0.21 setsebool -P haproxy_connect_any on',
    ],
  )
  assert.deepEqual(await foundWith({ lb1: rhel('on') }), [])
})

test('a cluster may mix architectures whose checksums are known', async () => {
  const etcd = { ...cluster().etcd, sha256: { amd64: 'a'.repeat(64), arm64: 'b'.repeat(64) } }
  assert.deepEqual(await foundWith({ etcd2: { prints: { 'uname -m': 'aarch64' } } }, cluster({ etcd })), [])
})

test('other etcd binaries are a warning if a shell finds them first', async () => {
  const etcd1: Machine = { files: { '/usr/local/bin/etcd': true, '/usr/bin/etcdctl': '/opt/bin/etcdctl' } }
  const withBin = (bin: string) => brief({ etcd1 }, cluster({ install: { ...cluster().install, bin } }))
  assert.deepEqual(await withBin('/opt/bin'), [
    'etcd1 warn: PATH has other etcd binaries: /usr/local/bin/etcd',
  ])
  assert.deepEqual(await withBin('/usr/local/bin'), [])
})
