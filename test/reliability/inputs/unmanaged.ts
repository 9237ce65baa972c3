import { type Entry, machine } from './entry.ts'
import { by } from './machines.ts'
import { NOTHING } from './ssh-setup.ts'

const DATA = '/var/lib/etcd/etcd2.etcd'
/** A mount on a directory that may have to be made for it. */
const mounted = (options: string, at: string) =>
  by(
    `[ -d ${at} ] || { mkdir ${at}; touch /run/made; }; mount ${options} ${at}`,
    `umount ${at}; [ ! -e /run/made ] || rmdir ${at}; rm -f /run/made`,
  )
/** Bind-mounts a directory onto itself with other options. */
const again = (options: string, at: string) =>
  by(`mount --bind ${at} ${at}; mount -o remount,bind,${options} ${at}`, `umount ${at}`)
const listening = (port: number) =>
  by(
    `mkdir -p /run/sshd; /usr/sbin/sshd -o PidFile=/run/other.pid -p ${port}`,
    'kill "$(cat /run/other.pid)"',
  )
const stranger = (start: string) =>
  by(`cp /usr/bin/sleep /usr/local/bin/etcd; ${start}`, 'systemctl stop stranger; rm /usr/local/bin/etcd')
const unit = (after: string) =>
  by(
    `printf '%s\\n' '[Service]' 'ExecStart=/usr/bin/sleep 1000' '[Install]' 'WantedBy=multi-user.target' >/etc/systemd/system/etcd.service
     systemctl daemon-reload; ${after}`,
    'systemctl disable -q --now etcd 2>/dev/null; rm /etc/systemd/system/etcd.service; systemctl daemon-reload',
  )

/** Faults of disks, ports and unmanaged software. */
export const unmanaged: Entry[] = [
  machine(
    '66h',
    'Binaries on a noexec mount',
    'refuse',
    again('noexec', '/opt'),
    'etcd2: /opt is mounted noexec',
    'set install.directory',
    NOTHING,
  ),
  machine(
    '67h',
    'A system that is mounted read-only',
    'refuse',
    again('ro', '/opt'),
    'etcd2: /opt is mounted read-only',
  ),
  machine(
    '68h',
    'A disk without room for programs',
    'refuse',
    mounted('-t tmpfs -o size=20m tmpfs', '/opt'),
    'free for the binaries',
    'df -h /opt',
    NOTHING,
  ),
  machine(
    '68i',
    'A disk with too few inodes',
    'refuse',
    mounted('-t tmpfs -o nr_inodes=100 tmpfs', '/opt'),
    'inodes free for the binaries',
    'df -i /opt',
  ),
  machine(
    '69h',
    'Data in memory',
    'refuse',
    mounted('-t tmpfs tmpfs', '/var/lib/etcd'),
    "etcd2: etcd's data would be in memory (tmpfs at /var/lib/etcd)",
    'set etcd.dataBase',
    NOTHING,
  ),
  machine(
    '70h',
    'The disk for data is not mounted',
    'refuse',
    by(
      'cp -a /etc/fstab /root/kept; echo "/dev/sdz1 /var/lib/etcd ext4 defaults 0 2" >>/etc/fstab',
      'mv /root/kept /etc/fstab',
    ),
    'A data disk in /etc/fstab is not mounted on etcd2',
    'mount /var/lib/etcd',
    NOTHING,
  ),
  machine(
    '70i',
    'The data directory is a dangling link',
    'refuse',
    by('ln -s /mnt/gone /var/lib/etcd', 'rm /var/lib/etcd'),
    'etcd2: /var/lib/etcd is a link to /mnt/gone',
    'mount that disk on /var/lib/etcd instead',
    NOTHING,
  ),
  machine(
    '71h',
    'Another program on the port of etcd',
    'refuse',
    listening(2379),
    'etcd2: port 2379 is taken by sshd (pid ',
    'etcd needs it (etcd.clientPort)',
    'stop it, or choose another etcd.clientPort',
    NOTHING,
  ),
  machine(
    '71i',
    'Another program on the port of peers',
    'refuse',
    listening(2380),
    'etcd2: port 2380 is taken by sshd',
  ),
  machine(
    '72h',
    'An unmanaged etcd runs',
    'refuse',
    stranger('systemd-run -q --unit=stranger /usr/local/bin/etcd 1000'),
    'etcd2: another etcd runs there (pid ',
    '/usr/local/bin/etcd, stranger.service)',
    NOTHING,
  ),
  machine(
    '72i',
    'The etcd.service of a package runs',
    'refuse',
    unit('systemctl enable -q --now etcd'),
    'etcd2: etcd.service runs an etcd whose data is somewhere else',
    'systemctl disable --now etcd.service',
    NOTHING,
  ),
  machine(
    '72j',
    'The etcd.service of a package that does not run',
    'warn',
    unit(':'),
    'etcd2: there is an unmanaged etcd.service',
    'the managed unit will replace it',
  ),
  machine(
    '72k',
    'The host has k3s',
    'refuse',
    by('mkdir -p /var/lib/rancher/k3s/server/db/etcd', 'rm -r /var/lib/rancher'),
    'etcd2: k3s has an etcd of its own here',
  ),
  machine(
    '73h',
    'Data of an unknown etcd',
    'refuse',
    {
      ...by(`mkdir -p ${DATA}/member/wal; echo precious >${DATA}/member/wal/0.wal`, 'rm -r /var/lib/etcd'),
      book: '03-datadir',
      flags: ['--yes'],
    },
    `${DATA} on etcd2 holds the data of an etcd that these runbooks did not set up`,
    'it was neither changed nor started',
    `mv -T ${DATA} ${DATA}.old`,
  ),
  machine(
    '75h',
    'A directory for data that others own and read',
    'refuse',
    {
      ...by('install -d -o daemon -m 755 /var/lib/etcd', 'rmdir /var/lib/etcd'),
      book: '03-datadir',
      flags: ['--dry-run', '--verbose'],
      exit: 5,
    },
    'A user other than root can change /var/lib/etcd',
  ),
  machine(
    '76h',
    'A user etcd with another home and UID',
    'accept',
    {
      ...by('useradd -u 4242 -d /home/etcd -s /bin/bash etcd', 'userdel etcd'),
      book: '01-install',
      flags: ['--dry-run'],
      exit: 10,
    },
    '',
  ),
]
