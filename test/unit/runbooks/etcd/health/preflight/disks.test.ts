import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import {
  brief,
  cluster,
  flushes,
  foundWith,
  type Machine,
  mounts,
  onlyFinding,
  ROOM,
  rooms,
} from './machines.ts'

const disks = (prints: Machine['prints'], rest: Machine = {}) => brief({ etcd1: { ...rest, prints } })
/** A member lives there, and its database is of this size. */
const settled: Machine = {
  files: { '/var/lib/etcd/etcd1.etcd/member': true, '/opt/etcd/3.5.21/etcd': true },
}
const status = 'id 2\nversion 3.6.17\nhasLeader 1\nsize 1000000000'

test('a healthy disk has no finding', async () => {
  assert.deepEqual(await brief({}), [])
})

test('a new member needs space for its data and binaries', async () => {
  const full = '48828 1000000 900000 /'
  assert.deepEqual(await disks(rooms(full)), ['etcd1 fail: 50 MB free for the data'])
  assert.deepEqual(await disks(rooms(ROOM, full)), ['etcd1 fail: 50 MB free for the binaries'])
  assert.deepEqual(await disks(rooms(ROOM, ROOM, full)), ['etcd1 warn: 50 MB free for the backups'])
})

test('low space on an existing member is a warning', async () => {
  const there = (...all: string[]) => disks({ ...rooms(...all), member_status: status }, settled)
  assert.deepEqual(await there('2000000 1000000 900000 /'), ['etcd1 warn: 2.0 GB free for the data'])
  assert.deepEqual(await there('2100000 1000000 900000 /'), [])
  assert.deepEqual(await there(ROOM, '1000 1000000 900000 /'), [], 'its programs are installed')
})

test('few inodes are reported', async () => {
  const few = rooms('78377132 100000 12 /')
  assert.deepEqual(await disks(few), ['etcd1 fail: 12 inodes free for the data'])
  assert.deepEqual(await disks(few, settled), ['etcd1 warn: 12 inodes free for the data'])
  const texts = mounts('/dev/sdb1 /mnt/my\\040disk btrfs rw 0 0\n')
  assert.deepEqual(
    await disks(rooms('78377132 0 0 /mnt/my disk'), { texts }),
    [],
    'not every file system counts them',
  )
})

test('tmpfs is refused, NFS is a warning, and overlay is a warning until the member has data', async () => {
  const on = (type: string, machine: Machine = {}) =>
    disks({}, { ...machine, texts: mounts(`there / ${type} rw 0 0\n`) })
  assert.deepEqual(await on('tmpfs'), ["etcd1 fail: etcd's data would be in memory (tmpfs at /)"])
  assert.deepEqual(await on('nfs4'), ["etcd1 warn: etcd's data would be on nfs4"])
  assert.deepEqual(await on('overlay'), ["etcd1 warn: etcd's data would be on overlay"])
  assert.deepEqual(await on('overlay', settled), ["etcd1 info: etcd's data is on overlay"])
  assert.deepEqual(await on('xfs'), [])
})

test('a read-only mount is refused once, by the mount that df names', async () => {
  const prints = {
    ...rooms('78377132 0 0 /my data'),
    test_fsync: 'sh: 3: cannot create /x: Read-only file system',
  }
  const one = '/dev/sdb1 /my\\040data ext4 ro,relatime,errors=remount-ro 0 0\n'
  assert.deepEqual(await disks(prints, { texts: mounts(one) }), ['etcd1 fail: /my data is mounted read-only'])
  const over = { texts: mounts(`${one}/dev/sdc1 /my\\040data ext4 rw 0 0\n`) }
  assert.deepEqual(
    await disks({ ...prints, ...flushes('0.001') }, over),
    [],
    'another one is mounted over it',
  )
  const settings = { texts: mounts('/dev/sda2 /etc ext4 ro 0 0\n') }
  const room = '78377132 16777216 16334642 /etc'
  assert.deepEqual(await disks(rooms(ROOM, ROOM, ROOM, room), settings), [
    'etcd1 fail: /etc is mounted read-only',
  ])
})

test('an /etc/hosts that is a mount is refused only when it is to be written', async () => {
  const etcd1 = { texts: mounts('/dev/sda1 /etc/hosts ext4 rw,relatime 0 0\n') }
  assert.deepEqual(await brief({ etcd1 }), ['etcd1 fail: /etc/hosts is a mount point'])
  assert.deepEqual(await brief({ etcd1 }, cluster({ hostsFile: false })), [])
})

test('a data directory must not be a link', async () => {
  const found = await onlyFinding({ etcd1: { files: { '/var/lib/etcd': '/mnt/big disk' } } })
  assert.equal(found.message, '/var/lib/etcd is a link to /mnt/big disk')
  assert.equal(adviceText(found.next), 'mount that disk on /var/lib/etcd instead')
  const plain = await onlyFinding({ etcd1: { files: { '/var/lib/etcd': '../../mnt/big' } } })
  assert.match(
    adviceText(plain.next),
    /^mount that disk on \/var\/lib\/etcd instead, or set .* to \/mnt\/big$/,
  )
})

test('a slow fsync is a warning, and members with data are not tested', async () => {
  for (const seconds of ['0.846', '8.46e-01'])
    assert.deepEqual(await disks(flushes(seconds)), ['etcd1 warn: an fsync takes 42 ms'])
  assert.deepEqual(await disks(flushes('0.846'), settled), [])
})

test('the fsync test uses the nearest existing directory, leaves no file, and prints its errors', async t => {
  const { run, read, at } = sandbox(t)
  await run([sh`test_fsync ${at('work/not/yet')} 2`])
  assert.match(read('printed')!, /copied, .*\nsynced\n$/)
  assert.deepEqual(readdirSync(at('work')), [])
  assert.equal((await run([sh`test_fsync /proc 2 || :`])).code, 0)
  assert.match(read('printed')!, /cannot create/)
})

test('a failed write is refused with its error', async () => {
  const output =
    "dd: error writing '/proc/self/fd/3': No space left on device\n2+0 records in\n1+0 records out\n4096 bytes (4.1 kB, 4.0 KiB) copied, 0.0003 s, 13.7 MB/s"
  const [found] = await foundWith({ etcd1: { prints: { test_fsync: output } } })
  const { level, details } = found!.problem
  assert.deepEqual([level, details.because], ['fail', 'No space left on device'])
})

test('a mount without a line in fstab or a unit is manual, except in a container', async t => {
  const { run, read, write, at, stub } = sandbox(t)
  write('fstab', 'none /dev tmpfs defaults 0 0\n')
  stub('findmnt', `[ $1 != --fstab ] || set -- "$@" --tab-file ${at('fstab')}\nexec /bin/findmnt "$@"`)
  stub('systemctl', '[ "$5" != /sys ] || echo /etc/systemd/system/sys.mount')
  for (const [inContainer, expected] of [
    ['false', '/proc\n'],
    ['true', ''],
  ] as const) {
    stub('systemd-detect-virt', inContainer)
    await run([sh`manual_mounts / /proc/a/b /proc/c /sys /dev`])
    assert.equal(read('printed'), expected)
  }
})

test('a member with data is sent to the guide, and never to another path', async () => {
  const machines: Machine[] = [
    ...['tmpfs', 'nfs4', 'overlay'].map(type => ({ texts: mounts(`there / ${type} rw 0 0\n`) })),
    { prints: rooms('1000 1000000 900000 /') },
    { files: { ...settled.files, '/var/lib/etcd': '/mnt/big' } },
  ]
  for (const machine of machines) {
    const advice = adviceText((await onlyFinding({ etcd1: { ...settled, ...machine } })).next)
    assert.match(advice, /docs\/bigger-disk.md/)
    assert.doesNotMatch(advice, /set etcd/)
  }
})

test('a finding about the WAL names the directory and the key of the WAL', async () => {
  const spec = cluster({})
  for (const [type, advice] of [
    ['overlay', /a volume at \/wal,/],
    ['nfs4', /set etcd.walBase/],
  ] as const) {
    const etcd1 = { texts: mounts(`there /wal ${type} rw 0 0\n`), prints: rooms(ROOM, '78377132 0 0 /wal') }
    const [found] = await foundWith({ etcd1 }, { ...spec, etcd: { ...spec.etcd, walBase: '/wal' } })
    assert.match(adviceText(found!.problem.details.next), advice)
  }
})

const withLogDisk = (etcd1: Machine) =>
  brief({ etcd1 }, cluster({ etcd: { ...cluster().etcd, walBase: '/wal' } }))

test('a log disk needs room for the next file of 64 MB', async () => {
  const withFree = (kilobytes: number) =>
    withLogDisk({ ...settled, prints: { ...rooms(ROOM, `${kilobytes} 0 0 /`), member_status: status } })
  assert.deepEqual(await withFree(61_000), ['etcd1 warn: 62 MB free for the WAL'])
  assert.deepEqual(await withFree(63_000), [])
})

test('a new log disk gets the fsync test, and must not be a link', async () => {
  const slow = { 'test_fsync /wal/': flushes('0.846').test_fsync }
  assert.deepEqual(await withLogDisk({ prints: slow }), ['etcd1 warn: an fsync takes 42 ms'])
  const broken = { 'test_fsync /wal/': 'dd: Input/output error' }
  assert.deepEqual(await withLogDisk({ prints: broken }), ['etcd1 fail: cannot write to the disk of /wal'])
  assert.deepEqual(await withLogDisk({ files: { '/wal': '/mnt/a' } }), [
    'etcd1 fail: /wal is a link to /mnt/a',
  ])
})
