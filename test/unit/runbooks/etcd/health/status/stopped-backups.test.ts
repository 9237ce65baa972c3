import assert from 'node:assert/strict'
import { test } from 'node:test'
import { backupService, copyService, copyState } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { manifestAt } from '../../../../../simulation/backups.ts'
import { withRepository } from '../../backup/restic/fake-restic.ts'
import { DOWN, demo, type Hosts, NOW, statusWith } from './fixture.ts'

// Only an urgent finding fails the nightly check, and so sends a mail.

const DAYS = 24
const withRestic = withRepository('', demo)

/** The running cluster has the ID 7. */
const manifest = (hours: number, clusterId = '7') => {
  const at = new Date(NOW.getTime() - hours * 3_600_000).toISOString()
  return JSON.stringify(manifestAt('08:00', { at, clusterId, revision: 5 }))
}
const saved = (hours: number, clusterId?: string) => ({ outputs: { '.json': manifest(hours, clusterId) } })
const copied = (hours: number) => ({ texts: { [`${copyState}/copied`]: manifest(hours) } })
const failing = (service: string) => ({ units: { [service]: { LoadState: 'loaded', Result: 'exit-code' } } })

const findings = async (hosts: Hosts, spec = demo) =>
  (await statusWith(hosts, spec)).findings.map(({ level, kind }) => `${level} ${kind}`).join(', ')

for (const [schedule, hours, level] of [
  ['hourly', 1.9, undefined],
  ['hourly', 2.1, 'warn'],
  ['hourly', 25.9, 'warn'],
  ['hourly', 26.1, 'fail'],
  ['weekly', 13.9 * DAYS, undefined],
  ['weekly', 14.9 * DAYS, 'warn'],
  ['weekly', 15.1 * DAYS, 'fail'],
] as const)
  test(`${schedule}: the level of a backup or a copy after ${hours} hours is ${level ?? 'none'}`, async () => {
    const spec = { ...withRestic, backup: { ...withRestic.backup, schedule } }
    assert.equal(
      await findings({ etcd1: saved(hours), etcd2: copied(1) }, spec),
      level ? `${level} old-backup` : '',
    )
    assert.equal(
      await findings({ etcd1: saved(1), etcd2: copied(hours) }, spec),
      level ? `${level} old-copy` : '',
    )
  })

test('having no backup or no copy is urgent once an attempt has failed', async () => {
  assert.equal(await findings({}, withRestic), 'warn no-backup, warn no-copy')
  assert.equal(await findings({ etcd2: failing(backupService) }), 'fail no-backup, warn backup-failed')
  assert.equal(
    await findings({ etcd1: saved(1), etcd2: failing(copyService) }, withRestic),
    'fail no-copy, warn copy-failed',
  )
})

test('the failure of one member is a warning while another member succeeds', async () => {
  const hosts = {
    etcd1: { ...saved(1), ...copied(1) },
    etcd2: { ...saved(9 * DAYS), ...failing(backupService) },
    etcd3: { ...copied(9 * DAYS), ...failing(copyService) },
  }
  assert.equal(await findings(hosts, withRestic), 'warn backup-failed, warn copy-failed')
})

test('the old backups of a restored cluster are a warning until its first attempt', async () => {
  const etcd1 = { ...saved(9 * DAYS, 'abc'), ...copied(9 * DAYS) }
  assert.equal(await findings({ etcd1 }, withRestic), 'warn old-backup, warn old-copy')
  assert.match(
    await findings({ etcd1, etcd2: failing(backupService) }, withRestic),
    /^fail old-backup, fail old-copy/,
  )
})

test('the repair of an outage comes before stopped backups', async () => {
  const etcd1 = { ...saved(9 * DAYS), ...failing(backupService) }
  assert.match(await findings({ etcd1, etcd3: DOWN }), /^fail member-down.*fail old-backup/)
  assert.match(
    await findings({ etcd1: { ...etcd1, ...DOWN }, etcd2: DOWN, etcd3: DOWN }),
    /^fail member-down.*fail old-backup/,
  )
})

test('a missing backup disk on one member does not hide the old backups of the other members', async () => {
  const etcd2 = { texts: { '/etc/fstab': '/dev/sdb /var/backups ext4 defaults' } }
  assert.equal(await findings({ etcd1: saved(9 * DAYS), etcd2 }), 'fail old-backup, warn mount')
})

const withCopyCommand = { ...demo, backup: { ...demo.backup, copy: 'cp "$SNAPSHOT" /srv/offsite/' } }
const lastRun = (ActiveState: string, Result: string, ExecMainStatus: string) => ({
  ...saved(1),
  units: { [backupService]: { LoadState: 'loaded', ActiveState, Result, ExecMainStatus } },
})
const LAST_RUNS = {
  'failed copy': lastRun('failed', 'exit-code', '6'),
  'no snapshot': lastRun('failed', 'exit-code', '3'),
  'good copy': lastRun('inactive', 'success', '0'),
  running: lastRun('activating', 'success', '0'),
  reset: lastRun('inactive', 'success', '6'),
}

for (const [first, others, isUrgent] of [
  ['failed copy', 'failed copy', true],
  ['failed copy', 'no snapshot', true],
  ['running', 'failed copy', true],
  ['good copy', 'failed copy', false],
  ['no snapshot', 'no snapshot', false],
  ['running', 'running', false],
  ['reset', 'reset', false],
] as const)
  test(`backup.copy is ${isUrgent ? '' : 'not '}urgent with “${first}” on one member, and “${others}” on two`, async () => {
    const hosts = { etcd1: LAST_RUNS[first], etcd2: LAST_RUNS[others], etcd3: LAST_RUNS[others] }
    const urgent = (await findings(hosts, withCopyCommand)).match(/fail [\w-]+/g) ?? []
    assert.deepEqual(urgent, isUrgent ? ['fail copy-command'] : [])
    assert.doesNotMatch(await findings(hosts), /fail /, 'backup.copy was removed from the inventory')
  })
