import { foundWith, mounts, ROOM, rooms } from '../../unit/preflight/machines.ts'
import { type Judged, judged } from './entry.ts'

/** A host with these rooms, lines of df, and mounts besides its own. */
const etcd2 = (lines: string[], more = '') => ({
  etcd2: { prints: rooms(...lines), texts: mounts(more) },
})

/** Disks and mounts of hosts: 66 to 70. */
export const disks: Judged[] = [
  judged(
    '66',
    'Programs on a mount from which none starts',
    'refuse',
    () => foundWith(etcd2([ROOM, '78377132 16777216 16334642 /opt'], '/dev/sdb1 /opt ext4 rw,noexec 0 0\n')),
    'etcd2: /opt is mounted noexec',
    'set install.directory',
  ),
  judged(
    '67',
    'A system that is mounted read-only',
    'refuse',
    () =>
      foundWith(etcd2([ROOM, '78377132 16777216 16334642 /usr'], '/dev/sda2 /usr ext4 ro,relatime 0 0\n')),
    'etcd2: /usr is mounted read-only',
  ),
  judged(
    '67b',
    'Settings on a disk that is mounted read-only',
    'refuse',
    () =>
      foundWith(etcd2([ROOM, ROOM, ROOM, '78377132 16777216 16334642 /etc'], '/dev/sda3 /etc ext4 ro 0 0\n')),
    'etcd2: /etc is mounted read-only',
  ),
  judged(
    '68',
    'No room for data',
    'refuse',
    () => foundWith(etcd2(['48828 1000000 900000 /'])),
    'etcd2: 50 MB free for the data',
    'df -h /   # on etcd2',
  ),
  judged(
    '68b',
    'No inodes for data',
    'refuse',
    () => foundWith(etcd2(['78377132 100000 12 /'])),
    'etcd2: 12 inodes free for the data',
    'df -i',
  ),
  judged(
    '69',
    'Data in memory',
    'refuse',
    () => foundWith(etcd2(['78377132 0 0 /var/lib/etcd'], 'there /var/lib/etcd tmpfs rw 0 0\n')),
    "etcd2: etcd's data would be in memory (tmpfs",
    'set etcd.dataBase',
  ),
  judged(
    '69b',
    'Data on NFS',
    'warn',
    () => foundWith(etcd2(['78377132 0 0 /var/lib/etcd'], 'there /var/lib/etcd nfs4 rw 0 0\n')),
    "etcd2: etcd's data would be on nfs4",
  ),
  judged(
    '69c',
    'Data in a container',
    'inform',
    () => foundWith(etcd2(['78377132 0 0 /'], 'overlay / overlay rw 0 0\n')),
    "etcd2: etcd's data is on overlay",
  ),
  judged(
    '70',
    'The disk for data is not mounted',
    'refuse',
    () => foundWith({ etcd2: { texts: { '/etc/fstab': '/dev/sdb1 /var/lib/etcd ext4 defaults 0 2\n' } } }),
    'etcd2: nothing is mounted on /var/lib/etcd',
    'mount /var/lib/etcd   # on etcd2',
  ),
]
